// The limits of a closing and of a best-effort write, on virtual time, and the first connection to MariaDB.
import { createRequire } from 'node:module'
import { sql } from 'kysely'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Session } from '../../src/dal/engines/session.ts'
import { shards } from '../../src/dal/shards/index.ts'
import { nodeUnrefTimers } from '../../src/platform/host/index.ts'
import { databases, failure, warningsOf } from './databases.ts'
import { startRelay } from './relay.ts'

const DRAIN_MS = 10_000
const KEEPALIVE_MS = 10_000

/** Takes over the timers of background work, and returns a function that advances them and the monotonic clock. */
function useVirtualTime() {
  const timers = new Set()
  const now = performance.now.bind(performance)
  let skippedMs = 0
  const spies = [
    vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs),
    vi.spyOn(nodeUnrefTimers, 'after').mockImplementation((delayMs, action) => {
      const timer = { dueMs: skippedMs + delayMs, action }
      timers.add(timer)
      return { cancel: () => timers.delete(timer) }
    }),
  ]
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore()
  })

  return (ms) => {
    skippedMs += ms
    for (const timer of [...timers]) if (timer.dueMs <= skippedMs && timers.delete(timer)) timer.action()
  }
}

describe('a function that awaits the closing of its database', () => {
  const made = databases('postgres')

  async function open() {
    const url = await made.url()
    const other = made.plain(url)
    await sql`create table notes as select 1 as id, 0 as n union select 2, 0`.execute(other)
    const advance = useVirtualTime()

    /** Advances the time until `closing` has ended, with a round trip between the steps. */
    async function afterDrainTime(closing) {
      let hasEnded = false
      const ended = closing.finally(() => (hasEnded = true))
      while (!hasEnded) await sql`select 1`.execute(other).then(() => advance(DRAIN_MS / 10))
      await ended
    }
    return { url, other, advance, afterDrainTime, db: made.plain(url), warnings: warningsOf('FenbuDrain') }
  }
  const add = (db, n) => sql`update notes set n = n + ${n} where id = 1`.execute(db)

  it('is rolled back, so that the statement which waits for its lock ends too', async () => {
    const { db, other, afterDrainTime, warnings } = await open()
    let waiting: Promise<unknown> | undefined
    const transaction = db.transaction().execute(async (tx) => {
      await add(tx, 1)
      waiting = add(db, 10)
      const waiters = sql`select from pg_stat_activity where wait_event_type = 'Lock' and datname = current_database()`
      while ((await waiters.execute(other)).rows.length === 0);
      await afterDrainTime(db.destroy())
    })

    expect(await failure(() => transaction)).toMatchObject({
      code: 'DAL_UNAVAILABLE',
      outcome: 'not-executed',
    })
    await waiting
    expect((await sql`select n from notes where id = 1`.execute(other)).rows).toEqual([{ n: 10 }])
    expect(warnings()).toEqual([expect.stringContaining('waits for itself')])
  })

  it('ends in the loop of a stream', async () => {
    const { db, afterDrainTime } = await open()
    const read = async () => {
      for await (const _ of db.selectFrom('notes').selectAll().stream(1)) await afterDrainTime(db.destroy())
    }
    expect(await failure(read)).toMatchObject({ code: 'DAL_UNAVAILABLE' })
  })

  it('does not end a transaction that goes on working', async () => {
    const { db, other, advance, warnings } = await open()
    let closing: Promise<void> | undefined
    await db.transaction().execute(async (tx) => {
      closing = db.destroy()
      for (let step = 0; step < 5; step++) {
        await add(tx, 1)
        advance(DRAIN_MS / 2)
      }
    })
    await closing
    expect((await sql`select n from notes where id = 1`.execute(other)).rows).toEqual([{ n: 5 }])
    expect(warnings()).toEqual([])
  })

  it('ends in a transaction within each() of shards()', async () => {
    const { url, afterDrainTime, warnings } = await open()
    const { drizzle } = createRequire(new URL('../interop/', import.meta.url))('drizzle-orm/node-postgres')
    const db = await shards({
      sources: { ds0: url },
      tables: { notes: { key: 'id' } },
      client: (own) => drizzle(own),
      createTables: true,
    })
    await db.each((client) => client.transaction(() => afterDrainTime(db.close())))
    expect(warnings()).toEqual([expect.stringContaining('each()'), expect.stringContaining('in ds0')])
  })
})

describe.each([
  ['postgres', `current_setting('idle_in_transaction_session_timeout') = '30s'`],
  ['mariadb', '@@wait_timeout = 30'],
])('a best-effort write on %s', (engine, hasIdleLimit) => {
  const made = databases(engine)

  it('has an idle limit in each source, and keeps one alive while it waits for another', async () => {
    const sources = await made.sources()
    const relay = await startRelay(made, sources.ds1)
    const db = made.sharded({
      sources: { ...sources, ds1: relay.url },
      tables: { orders: { key: 'id' } },
      crossSourceWrites: 'best-effort',
    })
    await db.schema.createTable('orders').addColumn('id', 'integer').addColumn('limited', 'boolean').execute()
    await db
      .insertInto('orders')
      .values([{ id: 1 }, { id: 7 }])
      .execute()

    const spy = vi.spyOn(Session.prototype, 'query')
    onTestFinished(() => spy.mockRestore())
    const keepalives = () =>
      spy.mock.calls.flatMap(([{ sql }], at) =>
        sql === 'select 1' && spy.mock.contexts[at].label === 'ds0' ? [spy.mock.results[at].value] : [],
      )
    const advance = useVirtualTime()
    relay.before(/update ["`]orders/, async () => {
      for (let step = 0; step < 4; step++) {
        advance(KEEPALIVE_MS)
        await Promise.all(keepalives())
        await new Promise(setImmediate)
      }
    })
    await db
      .updateTable('orders')
      .set({ limited: sql.raw(hasIdleLimit) })
      .execute()

    advance(KEEPALIVE_MS)
    expect(keepalives()).toHaveLength(4)
    const rows = await db
      .selectFrom('orders')
      .select('limited')
      .where(sql`not (${sql.raw(hasIdleLimit)})`)
      .execute()
    expect(rows).toEqual([{ limited: true }, { limited: true }])
  })
})

describe('MariaDB without TLS', () => {
  const made = databases('mariadb')

  it('is reached with ssl-mode=PREFERRED after an outage at the start', async () => {
    const relay = await startRelay(made, await made.url())
    const db = made.plain(`${relay.url}?ssl-mode=PREFERRED`)
    const select = () => sql`select 1 as one`.execute(db)

    relay.refuse()
    expect(await failure(select)).toMatchObject({ code: 'DAL_UNAVAILABLE' })
    relay.restore()
    expect((await select()).rows).toEqual([{ one: 1 }])
  })
})
