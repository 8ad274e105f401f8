import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openEngine } from '../../src/lock/connect.ts'
import { connect } from '../../src/lock/index.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { sharedMariaDb, sharedPostgres, sharedRedis } from '../interop/shared-engines.ts'
import { intercepted } from './intercepted-pg.ts'

const TTL_MS = 3_600_000
const own = (queue, id = queue) => ({ queue, entry: { id, kind: 'exclusive' } })

async function sessionWith(to, entries) {
  const engine = openEngine(to, undefined)
  onTestFinished(() => engine.close())
  const session = await engine.open(TTL_MS)
  onTestFinished(() => session.close())
  for (const { queue, entry } of entries) await session.enqueue(queue, entry)
  return session
}

async function clientOf(url) {
  const client = new pg.Client(url)
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

it.each([
  ['Redis', sharedRedis],
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', sharedMariaDb],
])('a renewal on %s reports each entry that is gone, and only those', async (_, start) => {
  const entries = [own('a'), own('a', 'removed'), own('b'), own('never')]
  const session = await sessionWith((await start()).url, entries.slice(0, 3))
  await session.dequeue('a', entries[1].entry)
  expect(await Promise.all(session.renewEntries(entries))).toEqual([true, false, true, false])
})

it('a renewal on Redis does not wait for a blocking command on the client of the application', async () => {
  const redis = new Redis((await sharedRedis()).url)
  const session = await sessionWith({ redis }, [own('a')])
  const other = redis.duplicate()
  onTestFinished(() => other.disconnect())
  const popped = redis.blpop('jobs', 0)
  expect(await session.renewEntries([own('a')])[0]).toBe(true)
  await other.lpush('jobs', 'job')
  await popped
  await session.close()
  redis.disconnect()
})

it('the connection for renewals does not keep a process alive that has ended its own Redis client', async () => {
  const program = `const [{ connect }, { Redis }] = [await import('fenbu/lock'), await import('ioredis')]
    const redis = new Redis(process.argv[1])
    await (await connect({ redis }).lock('job')).close()
    await redis.quit()`
  const { url } = await sharedRedis()
  const child = spawn(process.execPath, ['--input-type=module', '-e', program, url], { stdio: 'inherit' })
  onTestFinished(() => child.kill())
  expect(await once(child, 'exit')).toEqual([0, null])
})

describe('a renewal on PostgreSQL', () => {
  it('waits neither for a locked row nor for the requests to it, and extends that row once it is free', async () => {
    const { url } = await sharedPostgres()
    const [admin, entries] = [await clientOf(url), [own('blocked'), own('free')]]
    const session = await sessionWith(url, entries)
    const ends = async () =>
      (
        await admin.query(`select (places->0->>'ends')::float8 as ends from fenbu_lock order by queue`)
      ).rows.map((row) => row.ends)
    await admin.query(
      `update fenbu_lock set places = jsonb_set(places, '{0,ends}', to_jsonb((places->0->>'ends')::bigint - 1))`,
    )
    const before = await ends()
    await admin.query(`begin; select from fenbu_lock where queue = 'blocked' for update`)
    const waiters = ['x', 'y', 'z'].map((id) => session.enqueue('blocked', own('blocked', id).entry))
    const [blocked, free] = session.renewEntries(entries)
    const settled = Promise.allSettled([blocked, ...waiters])
    expect(await free).toBe(true)
    expect(await session.renewEntries([entries[1]])[0]).toBe(true)
    await admin.query('commit')
    expect((await settled).slice(1).map(({ status }) => status)).toEqual([
      'fulfilled',
      'fulfilled',
      'fulfilled',
    ])
    expect(await session.renewEntries([entries[0]])[0]).toBe(true)
    expect((await ends()).map((each, at) => each > before[at])).toEqual([true, true])
  })
})

it('a renewal on PostgreSQL waits for a row that is locked briefly', async () => {
  const { url } = await sharedPostgres()
  const [admin, session] = [await clientOf(url), await sessionWith(url, [own('busy'), own('free')])]
  await admin.query(`begin; select from fenbu_lock where queue = 'busy' for update`)
  const [busy, free] = session.renewEntries([own('busy'), own('free')])
  await free
  await admin.query('commit')
  expect(await busy).toBe(true)
})

it('a renewal on PostgreSQL that finds its row locked goes ahead of a backlog of acquisitions', async () => {
  const { url } = await sharedPostgres()
  const [admin, session] = [await clientOf(url), await sessionWith(url, [own('busy'), own('free')])]
  await admin.query(`begin; select from fenbu_lock where queue = 'busy' for update`)
  const ids = Array.from({ length: 250 }, (_, at) => `waiter${at}`)
  const backlog = Promise.all(ids.map((id) => session.enqueue('busy', own('busy', id).entry)))
  const [busy, free] = session.renewEntries([own('busy'), own('free')])
  await free
  const first = Promise.race([busy.then(() => 'renewal'), backlog.then(() => 'backlog')])
  await admin.query('commit')
  expect(await first).toBe('renewal')
  await backlog
})

it.each([
  ['Redis', sharedRedis],
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', sharedMariaDb],
])('an enqueue on %s reports the time until its entry expires', async (_, start) => {
  const session = await sessionWith((await start()).url, [])
  for (const id of ['first', 'second']) {
    const { remainingMs } = await session.enqueue('timed', own('timed', id).entry)
    expect(await remainingMs()).toBeLessThanOrEqual(TTL_MS)
    expect(await remainingMs()).toBeGreaterThan(TTL_MS - 600_000)
  }
})

it('a lock on PostgreSQL is not granted for an entry that expired while a statement waited for its commit', async () => {
  const { url } = await sharedPostgres()
  const [admin, ttlMs] = [await clientOf(url), 1_000]
  const other = await sessionWith(url, [])
  const [waiter, enqueues] = [own('lock:slow', 'waiter'), []]
  const isFirst = async () => (await other.list(waiter.queue))[0].id === 'waiter'
  // The reply to the first enqueue is late, and the next statement becomes visible only after that entry has expired.
  let isCommitSlow = false
  const query = async (text, values, send) => {
    if (isCommitSlow && text !== 'select 1') {
      isCommitSlow = false
      await admin.query('begin')
      const result = await admin.query(text, values)
      while (!(await isFirst())) await sleep(20)
      await admin.query('commit')
      return result
    }
    const result = await send()
    if (text.startsWith('insert') && values?.[0][0] === waiter.queue && enqueues.push(text) === 1) {
      await other.enqueue(waiter.queue, waiter.entry)
      await sleep(ttlMs / 2)
      isCommitSlow = true
    }
    return result
  }
  const locks = connect(intercepted(url, query))
  onTestFinished(() => locks.close())
  const outcome = await locks.lock('slow', { ttlMs, timeoutMs: 0 }).then(
    () => 'granted',
    ({ code }) => code,
  )
  // On a slow machine the delayed statement may time out.
  expect(outcome).toMatch(/^LOCK_(TIMEOUT|UNREACHABLE)$/)
})

it('locks work on a Redis client that the application has authenticated with a command', async () => {
  const server = await startRealRedis()
  onTestFinished(() => server.stop())
  const redis = new Redis(server.url)
  onTestFinished(() => redis.disconnect())
  await redis.config('SET', 'requirepass', 'secret')
  await redis.auth('secret')
  const session = await sessionWith({ redis }, [own('a')])
  expect(await session.renewEntries([own('a')])[0]).toBe(true)
})
