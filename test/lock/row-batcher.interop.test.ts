import { setImmediate as nextTurn } from 'node:timers/promises'
import pg from 'pg'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openEngine } from '../../src/lock/connect.ts'
import { connect } from '../../src/lock/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { intercepted } from './intercepted-pg.ts'

const TTL_MS = 3_600_000
const entry = (id) => ({ id, kind: 'exclusive' as const })

async function clientOf(url) {
  const client = new pg.Client(url)
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

async function sessionOf(to) {
  const engine = openEngine(to, undefined)
  onTestFinished(() => engine.close())
  const session = await engine.open(TTL_MS)
  onTestFinished(() => session.close())
  return session
}

it('a backlog for one lock on PostgreSQL keeps its order, and does not delay another lock', async () => {
  const session = await sessionOf((await sharedPostgres()).url)
  const ids = Array.from({ length: 300 }, (_, at) => `waiter${at}`)
  let answered = 0
  const backlog = ids.map((id) => session.enqueue('hot', entry(id)).then(() => answered++))
  await session.enqueue('cold', entry('cold'))
  expect(answered).toBeLessThanOrEqual(100)
  await Promise.all(backlog)
  expect((await session.list('hot')).map(({ id }) => id)).toEqual(ids)
})

it('requests for a locked PostgreSQL row keep their order, and do not block other locks or reads', async () => {
  const { url } = await sharedPostgres()
  const [admin, session] = [await clientOf(url), await sessionOf(url)]
  await session.enqueue('hot', entry('holder'))
  await admin.query(`begin; select from fenbu_lock where queue = 'hot' for update`)
  const ids = ['a', 'b', 'c', 'd', 'e', 'f']
  const backlog = Promise.all(ids.map((id) => session.enqueue('hot', entry(id))))
  await session.enqueue('cold', entry('cold'))
  await session.dequeue('cold', entry('cold'))
  expect(await session.list('hot')).toHaveLength(1)
  await admin.query('commit')
  await backlog
  expect((await session.list('hot')).map(({ id }) => id)).toEqual(['holder', ...ids])
})

it('no statement is sent to PostgreSQL for callers that left while their row was locked', async () => {
  const { url } = await sharedPostgres()
  const admin = await clientOf(url)
  const left = new AbortController()
  let onStatement = () => {}
  const query = (_, values, send) => {
    if (String(values?.[0]).includes('lock:hot')) onStatement()
    return send()
  }
  const locks = connect(intercepted(url, query), { ttlMs: TTL_MS })
  onTestFinished(() => locks.close())
  await (await locks.lock('hot')).close()
  await admin.query(`begin; select from fenbu_lock where queue = 'lock:hot' for update`)
  onStatement = vi.fn(() => left.abort())
  await Promise.allSettled([1, 2, 3].map(() => locks.lock('hot', { signal: left.signal })))
  await (await locks.lock('cold')).close()
  await admin.query('commit')
  await locks.lock('hot')
  // The attempt during which the callers left, and the last enqueue.
  expect(onStatement).toHaveBeenCalledTimes(2)
})

/** Locks whose statements are recorded. */
async function recordedLocks() {
  const { url } = await sharedPostgres()
  const query = vi.fn((_text, _values, send) => send())
  const locks = connect(intercepted(url, query), { ttlMs: TTL_MS })
  onTestFinished(() => locks.close())
  await (await locks.lock('first')).close()
  query.mockClear()
  return { locks, query }
}

it('concurrent requests for unrelated locks and counters share their statements', async () => {
  const { locks, query } = await recordedLocks()
  const names = Array.from({ length: 300 }, (_, at) => `order "${at}", {\\}`)
  await Promise.all(names.map(async (name) => (await locks.lock(name)).close()))
  expect(query).toHaveBeenCalledTimes(2)

  for (const round of [1, 2]) {
    query.mockClear()
    const sums = await Promise.all(names.map((name, at) => locks.counter(name).add(at + 1)))
    expect(sums).toEqual(names.map((_, at) => round * (at + 1)))
    // The first addition finds no record, which a load and a compare-and-set then create.
    expect(query).toHaveBeenCalledTimes(round === 1 ? 3 : 1)
  }
})

it('a release grants the lock to a waiter of the same client without a read', async () => {
  const { locks } = await recordedLocks()
  const [first, second] = [locks.lock('sku'), locks.lock('sku')]
  await (await first).close()
  expect(await Promise.race([second.then(() => 'granted'), nextTurn('waiting')])).toBe('granted')
})

it('entries that share a statement get increasing tokens, also if the clock is behind', async () => {
  const { url } = await sharedPostgres()
  const session = await sessionOf(url)
  const last = 2n ** 62n
  await (await clientOf(url)).query(`insert into fenbu_lock values ('sku', ${last}, '[]', now())`)
  const offsetOf = async (id) => (await session.enqueue('sku', entry(id))).token - last
  expect(await Promise.all(['a', 'b', 'c'].map(offsetOf))).toEqual([1n, 2n, 3n])
  expect(await offsetOf('d')).toBe(4n)
  expect(await offsetOf('b')).toBe(2n)

  // A try-lock selects another statement. Like the retry, it leaves a gap in the tokens.
  const refused = session.enqueue('sku', entry('try'), { isTry: true })
  expect(await Promise.all(['e', 'f'].map(offsetOf))).toEqual([7n, 8n])
  expect((await refused).token).toBeUndefined()
})

it('concurrent requests for one entry or one record take effect in their order', async () => {
  const session = await sessionOf((await sharedPostgres()).url)
  await Promise.all([session.enqueue('sku', entry('a')), session.dequeue('sku', entry('a'))])
  expect(await session.list('sku')).toEqual([])

  const store = (version) => session.records.store('key', 'text', version)
  expect(await Promise.all([undefined, undefined, '1', '1'].map(store))).toEqual([
    '1',
    undefined,
    '2',
    undefined,
  ])
})

it('a statement for several rows skips the locked ones', async () => {
  const { url } = await sharedPostgres()
  const admin = await clientOf(url)
  const query = vi.fn((_text, _values, send) => send())
  const session = await sessionOf(intercepted(url, query))
  await session.enqueue('blocked', entry('holder'))
  await admin.query('begin; select from fenbu_lock for update')

  const blocked = session.enqueue('blocked', entry('a'))
  await session.enqueue('free', entry('b'))
  await admin.query('commit')
  await blocked
  expect(query.mock.calls.filter(([, values]) => String(values?.[0]).includes('free'))).toHaveLength(1)
})

it('a row whose insert is not committed and a row that is refused fail no other row of their statement', async () => {
  const { url } = await sharedPostgres()
  const [admin, session] = [await clientOf(url), await sessionOf(url)]
  await admin.query(`alter table fenbu_lock add check (queue <> 'refused')`)
  await admin.query(`begin; insert into fenbu_lock values ('blocked', 1, '[]', now())`)

  const outcomeOf = (queue) =>
    session.enqueue(queue, entry(queue)).then(
      () => 'added',
      ({ code }) => code,
    )
  const [blocked, ...others] = ['blocked', 'a', 'refused', 'z'].map(outcomeOf)
  expect(await Promise.all(others)).toEqual(['added', 'ENGINE_REFUSED', 'added'])
  await admin.query('commit')
  expect(await blocked).toBe('added')
})
