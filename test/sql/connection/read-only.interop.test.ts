// A pool of SQL connections leaves a server that refuses writes, and keeps connections for reads while writes wait.
import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { openBackend } from '../../../src/session/backends/open-backend.ts'
import { PoolHealth } from '../../../src/sql/connection/pool-health.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'

const record = { text: 'live', ttlMs: 600_000 }
const many = (count, call) => Array.from({ length: count }, (_, at) => call(`key${at}`))

function closing(thing, method = 'close') {
  onTestFinished(() => thing[method]())
  return thing
}

/** Stops the clock of the backoff. */
function freezeClock() {
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  const random = vi.spyOn(Math, 'random').mockReturnValue(0.5)
  onTestFinished(() => {
    now.mockRestore()
    random.mockRestore()
  })
}

describe.each([
  {
    name: 'PostgreSQL',
    start: sharedPostgres,
    driver: pg.Client.prototype,
    readOnly: 'set default_transaction_read_only = on',
    async lock(url) {
      const admin = closing(new pg.Client(url), 'end')
      await admin.connect()
      await admin.query('begin; lock table fenbu_session in share mode')
      return () => admin.query('commit')
    },
  },
  {
    name: 'MariaDB',
    start: sharedMariaDb,
    driver: mysql.PromisePoolConnection.prototype,
    readOnly: { sql: 'set session transaction read only' },
    async lock(url) {
      const admin = closing(await mysql.createConnection(url), 'end')
      await admin.query('lock table fenbu_session read')
      return () => admin.query('unlock tables')
    },
  },
])('sessions on $name', ({ start, driver, readOnly, lock }) => {
  async function open() {
    const { url } = await start()
    const backend = closing(await openBackend(url, { timeoutMs: 60_000, createTables: true, poolSize: 10 }))
    await backend.write('stored', undefined, record)
    return { url, backend }
  }

  /** Makes each connection that is used from here on read-only, until `stop`. Those that are opened later accept writes. */
  function demote() {
    const { query } = driver
    const connections = new Set()
    const spy = vi.spyOn(driver, 'query').mockImplementation(async function (...args) {
      connections.add(this.connection)
      await query.call(this, readOnly)
      return query.apply(this, args)
    })
    onTestFinished(() => spy.mockRestore())
    return { connections, stop: () => spy.mockRestore() }
  }

  it('leave a demoted primary with all connections at the first refused write, and repeat that write', async () => {
    const { backend } = await open()
    const demoted = demote()
    await Promise.all(many(20, backend.read))
    demoted.stop()
    freezeClock()
    expect(demoted.connections.size).toBeGreaterThan(2)
    expect(await backend.write('first', undefined, record)).toBeDefined()
    expect(await Promise.all(many(20, (key) => backend.write(key, undefined, record)))).not.toContain(
      undefined,
    )
  }, 90_000)

  it('keep their connection to a read-only server during the backoff', async () => {
    const { backend } = await open()
    const { connections } = demote()
    freezeClock()
    for (let at = 0; at < 5; at++)
      await expect(backend.write('new', undefined, record)).rejects.toThrow(/read.only/i)
    expect(connections.size).toBe(2)
  }, 90_000)

  it('read while more writes wait than the pool has connections', async () => {
    const { url, backend } = await open()
    const unlock = await lock(url)
    const writes = Promise.all(many(15, (key) => backend.write(key, undefined, record)))
    // The writes have asked for their connections by the next turn of the event loop.
    await new Promise(setImmediate)
    expect(await backend.read('stored')).toMatchObject({ text: 'live' })
    await unlock()
    expect(await writes).not.toContain(undefined)
  }, 90_000)
})

it('a single connection to a read-only PostgreSQL is kept during the backoff', async () => {
  const { url } = await sharedPostgres()
  const engine = closing(await openPostgres(url))
  freezeClock()
  const write = () => engine.query('set transaction read only; create table written (n int)')
  await expect(write()).rejects.toMatchObject({ code: 'ENGINE_REFUSED' })
  const before = await engine.query('select pg_backend_pid()')
  await expect(write()).rejects.toMatchObject({ code: 'ENGINE_REFUSED' })
  expect(await engine.query('select pg_backend_pid()')).toEqual(before)
})

it.each(['25006', '42501'])('a pool that gets the error %s is replaced again after the backoff', (code) => {
  freezeClock()
  const [health, first, second, refusal] = [new PoolHealth('postgres'), {}, {}, { code }]
  expect([health.survives(first, refusal), health.survives(second, refusal)]).toEqual([false, true])
  performance.now.mockReturnValue(performance.now() + 1_001)
  expect(health.survives(second, refusal)).toBe(false)
})
