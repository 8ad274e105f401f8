import pg from 'pg'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openEngine } from '../../src/lock/connect.ts'
import { connect } from '../../src/lock/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'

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
  const ids = Array.from({ length: 20 }, (_, at) => `waiter${at}`)
  let answered = 0
  const backlog = ids
    .flatMap((id) => [session.enqueue('hot', entry(id)), session.list('hot')])
    .map((request) => request.then(() => answered++))
  await session.enqueue('cold', entry('cold'))
  expect(answered).toBeLessThanOrEqual(2)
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
  const [admin, client] = [await clientOf(url), await clientOf(url)]
  const left = new AbortController()
  let onStatement = () => {}
  const query = (text, values) => {
    if (values?.[0] === 'lock:hot') onStatement()
    return client.query(text, values)
  }
  const locks = connect({ postgres: { query, on: client.on.bind(client) } }, { ttlMs: TTL_MS })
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
