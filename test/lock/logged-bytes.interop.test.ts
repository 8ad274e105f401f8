import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openEngine } from '../../src/lock/connect.ts'
import { connect } from '../../src/lock/index.ts'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'

// Each test has a server of its own, whose log has no other writer.
async function postgres() {
  const { url, stop } = await startRealPostgres()
  onTestFinished(stop)
  const admin = new pg.Client(url)
  await admin.connect()
  onTestFinished(() => admin.end())
  const position = `select (pg_current_wal_insert_lsn() - '0/0')::float8 as bytes`
  return { url, loggedBytes: async () => (await admin.query(position)).rows[0].bytes }
}

async function mariaDb() {
  const { url, stop } = await startRealMariaDb(undefined, [
    '--log-bin=binlog',
    '--binlog-format=ROW',
    '--server-id=1',
  ])
  onTestFinished(stop)
  const admin = await mysql.createConnection(url)
  onTestFinished(() => admin.end())
  const loggedBytes = async () =>
    (await admin.query('show binary logs'))[0].reduce((sum, file) => sum + Number(file.File_size), 0)
  return { url, loggedBytes }
}

describe.each([
  ['PostgreSQL', postgres],
  ['MariaDB', mariaDb],
])('a hot lock on %s', (_, start) => {
  it('logs about as many bytes for a grant with ten times the waiters, and serves those of a client in order', async () => {
    const { url, loggedBytes } = await start()
    const clients = [0, 1].map(() => connect(url, { ttlMs: 3_600_000, timeoutMs: 600_000 }))
    onTestFinished(() => Promise.all(clients.map((locks) => locks.close())))
    for (const locks of clients) await (await locks.lock('first')).close()

    async function bytesPerGrant(waiters) {
      const before = await loggedBytes()
      const serve = async (locks) => {
        const order = []
        const take = async (_, at) => {
          await using _lease = await locks.lock(`sku/${waiters}`)
          order.push(at)
        }
        await Promise.all(Array.from({ length: waiters / 2 }, take))
        expect(order).toEqual([...order.keys()])
      }
      await Promise.all(clients.map(serve))
      return ((await loggedBytes()) - before) / waiters
    }

    const few = await bytesPerGrant(40)
    expect(await bytesPerGrant(400)).toBeLessThan(2.5 * few)
  })

  it('lets a busy client enqueue more waiters once those of another client overtake them', async () => {
    const { url } = await start()
    const [busy, other] = [0, 1].map(() => connect(url, { ttlMs: 3_600_000, timeoutMs: 600_000 }))
    onTestFinished(() => Promise.all([busy.close(), other.close()]))
    const held = await other.lock('sku')
    const take = async (locks) => {
      await using lease = await locks.lock('sku')
      return lease.token.value
    }
    const waiting = Array.from({ length: 20 }, () => take(busy))

    // A caller that keeps giving up and returning always has a young entry.
    const engine = openEngine(url)
    onTestFinished(() => engine.close())
    const session = await engine.open(60_000)
    onTestFinished(() => session.close())
    let stop = new AbortController()
    const deferredEntries = async () => {
      stop.abort()
      stop = new AbortController()
      for (let count = 0; count < 3; count++) other.lock('sku', { signal: stop.signal }).catch(() => {})
      return (await session.list('lock:sku')).filter(({ waitedMs }) => waitedMs > 0).length
    }
    await expect.poll(deferredEntries, { timeout: 20_000, interval: 100 }).toBe(12)

    stop.abort()
    await held.close()
    const tokens = await Promise.all(waiting)
    expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)))
  })
})
