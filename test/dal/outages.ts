import { Kysely, sql } from 'kysely'
import { describe, it } from 'vitest'
import { dialect, route } from '../../src/dal/index.ts'
import { databases, failure, streamed } from './databases.ts'
import { startRelay } from './relay.ts'

const OUTAGE = /^DAL_(?:CONNECTION_LOST|UNAVAILABLE)$/

/** The tests mostly wait for the limits after which a source counts as silent, so they run side by side. */
export function outagesContract(engine) {
  describe.concurrent(`a source that is down or silent, on ${engine}`, () => {
    const made = databases(engine)
    const tables = {
      account: { key: 'id', ranges: [0, 1, 2].map((n) => ({ below: 10 * (n + 1), source: `ds${n}` })) },
    }
    const read = (db, id) => db.selectFrom('account').select('id').where('id', '=', id).execute()
    const add = (db, ...ids) =>
      db
        .insertInto('account')
        .values(ids.map((id) => ({ id })))
        .execute()

    /** Three sources for the keys 0-9, 10-19 and 20-29, of which one is behind a relay. The log is in `ds0`. */
    async function threeSources(relayed) {
      const direct = await made.sources(3)
      const first = made.sharded({ sources: direct, tables, crossSourceWrites: 'best-effort' })
      await first.schema.createTable('account').addColumn('id', 'integer').execute()
      await add(first, 0, 10, 20)
      await first.destroy()

      const relay = await startRelay(made, direct[relayed])
      const sources = { ...direct, [relayed]: relay.url }
      const open = (options) =>
        made.sharded({ sources, tables, transactions: { log: sources.ds0 }, ...options })
      return { relay, direct, open }
    }

    it.for(['refuse', 'silence'])(
      'a new process commits across the other sources, and across all once it is back (%s)',
      async (fault, { expect }) => {
        const { relay, open } = await threeSources('ds2')
        relay[fault]()
        // Nothing may wait for this timeout.
        const db = open({ connectTimeoutMs: 600_000 })
        expect(await read(db, 10)).toEqual([{ id: 10 }])
        await add(db, 1, 11)

        relay.restore()
        await expect.poll(() => read(db, 20)).toEqual([{ id: 20 }])
        await db.transaction().execute((tx) => add(tx, 2, 22))
        const ids = await db.selectFrom('account').select('id').orderBy('id').execute()
        expect(ids.map(({ id }) => id)).toEqual([0, 1, 2, 10, 11, 20, 22])
      },
    )

    it.for([
      ['statement', (db) => add(db, 1, 21)],
      ['transaction', (db) => db.transaction().execute((tx) => add(tx, 1).then(() => add(tx, 21)))],
    ])(
      'the first %s of a process waits for a source that is slow to connect',
      async ([, write], { expect }) => {
        const { relay, open } = await threeSources('ds2')
        relay.delay(4_000)
        const db = open({ connectTimeoutMs: 600_000 })
        // Only the connections of the start are slow.
        await read(db, 0)
        relay.delay(0)
        await write(db)
        expect(await read(db, 21)).toEqual([{ id: 21 }])
      },
    )

    /** A broadcast table in two sources behind relays. Each copy has the number of its source, to show which one answers. */
    async function twoCopies() {
      const direct = Object.values(await made.sources())
      const relays = await Promise.all(direct.map((url) => startRelay(made, url)))
      const sources = { ds0: relays[0].url, ds1: relays[1].url }
      const open = () => made.sharded({ sources, tables: { plan: 'broadcast' }, connectTimeoutMs: 600_000 })
      const db = open()
      await db.schema.createTable('plan').addColumn('id', 'integer').execute()
      for (const id of [0, 1])
        await db
          .withPlugin(route({ source: `ds${id}` }))
          .insertInto('plan')
          .values({ id })
          .execute()
      return { db, relays, open }
    }
    const plans = (db) => db.selectFrom('plan').select('id')

    it.for(['refuse', 'silence'])(
      'a new process reads a broadcast table from another source until the first is back (%s)',
      async (fault, { expect }) => {
        const { relays, open } = await twoCopies()
        relays[0][fault]()
        const db = open()
        expect(await plans(db).execute()).toEqual([{ id: 1 }])
        expect(await streamed(plans(db))).toEqual([{ id: 1 }])

        relays[0].restore()
        await expect.poll(() => plans(db).execute()).toEqual([{ id: 0 }])
      },
    )

    it('repeats a read of a broadcast table in another source, unless it depends on the first', async ({
      expect,
    }) => {
      const { db, relays } = await twoCopies()
      await db.connection().execute(async (held) => {
        await sql`select 1`.execute(held)
        await plans(db).execute()
        const dropped = relays[0].dropped('')
        relays[0].silence()
        const inFlight = plans(db).execute()
        await dropped
        relays[0].refuse()
        expect(await inFlight).toEqual([{ id: 1 }])
        expect((await failure(plans(held))).code).toMatch(OUTAGE)
      })

      for (const bound of [
        plans(db).forUpdate(),
        plans(db).select(sql`nextval('ids')`.as('next')),
        plans(db.withPlugin(route({ source: 'ds0' }))),
        () => db.transaction().execute((tx) => plans(tx).execute()),
      ])
        expect((await failure(bound)).code).toMatch(OUTAGE)

      relays[1].refuse()
      expect((await failure(plans(db))).code).toMatch(OUTAGE)
    })

    it('refuses a source that returns as another database', async ({ expect }) => {
      const { relay, direct, open } = await threeSources('ds2')
      relay.refuse()
      const swapped = Object.assign(new URL(direct.ds1), { port: new URL(relay.url).port }).href
      const db = open({ sources: { ...direct, ds2: swapped } })
      await add(db, 1)
      relay.restore()
      for (const ids of [[21], [2, 22]])
        expect(await failure(() => add(db, ...ids))).toMatchObject({ code: 'DAL_LAYOUT_MISMATCH' })
    })

    it('a transaction that waits for a silent source fails, and frees its connection to another', async ({
      expect,
    }) => {
      const { relay, open } = await threeSources('ds2')
      const db = open({ transactions: undefined, crossSourceWrites: 'best-effort', connectTimeoutMs: 1_000 })
      const dropped = relay.dropped('')
      let hasEnded = false
      const stuck = failure(() =>
        db.transaction().execute(async (tx) => {
          await add(tx, 1, 21)
          relay.silence()
          await add(tx, 22)
        }),
      ).finally(() => (hasEnded = true))
      await dropped

      // Other requests for that source go on, and their checks notice the silence.
      const others = []
      await expect
        .poll(() => others.push(failure(() => read(db, 20))) && hasEnded, { interval: 500 })
        .toBe(true)
      for (const error of await Promise.all([stuck, ...others])) expect(error.code).toMatch(OUTAGE)
      expect(await read(db, 1)).toEqual([])
    })

    it.for([
      ['best-effort', { transactions: undefined, crossSourceWrites: 'best-effort' }],
      ['with a log', {}],
    ])(
      'transactions that wait for a silent source free the pool of another before its callers time out (%s)',
      async ([, options], { expect }) => {
        const poolSize = 4
        const { relay, open } = await threeSources('ds2')
        const db = open({ ...options, poolSize, connectTimeoutMs: 20_000 })
        await db.transaction().execute((tx) => add(tx, 11, 21))

        // One connection to the silent source is open, the next ones are opening, and the other callers are queued.
        const dropped = relay.dropped('')
        relay.silence()
        const transfer = () => db.transaction().execute((tx) => add(tx, 12).then(() => add(tx, 22)))
        const stuck = Array.from({ length: 10 * poolSize }, () => failure(transfer))
        await dropped

        await Promise.all([13, 14, 15].map((id) => db.transaction().execute((tx) => add(tx, id))))
        for (const error of await Promise.all(stuck))
          expect(error).toMatchObject({
            code: expect.stringMatching(OUTAGE),
            message: expect.stringContaining('ds2'),
          })
        const ids = await db.selectFrom('account').select('id').where('id', 'in', [12, 13, 14, 15]).execute()
        expect(ids.map(({ id }) => id).sort()).toEqual([13, 14, 15])
      },
    )

    it('destroy() fails a statement on a silent source, and waits for a long one on another', async ({
      expect,
    }) => {
      const { relay, open } = await threeSources('ds2')
      const db = open()
      const on = (source) => db.withPlugin(route({ source }))
      await sql`select 1`.execute(on('ds2'))

      const sleep = sql.raw(engine === 'postgres' ? 'pg_sleep(6)' : 'sleep(6)')
      const long = sql`select 7 as answer, ${sleep} as slept_for_destroy`.execute(on('ds1'))
      const running = sql.raw(
        engine === 'postgres'
          ? `select 1 from pg_stat_activity where query like 'select 7%slept_for_destroy'`
          : `select 1 from information_schema.processlist where info like 'select 7%slept_for_destroy'`,
      )
      await expect.poll(async () => (await running.execute(on('ds0'))).rows).toHaveLength(1)

      const dropped = relay.dropped('')
      relay.silence()
      const stuck = failure(() => read(db, 20))
      await dropped
      await db.destroy()
      expect((await stuck).code).toMatch(OUTAGE)
      expect((await long).rows).toMatchObject([{ answer: 7 }])
    })

    it('without the source of the log, a new process runs the transactions that need only one source', async ({
      expect,
    }) => {
      const { relay, open } = await threeSources('ds0')
      relay.silence()
      const db = open({ connectTimeoutMs: 5_000 })
      await db.transaction().execute((tx) => add(tx, 11))
      expect(await read(db, 11)).toEqual([{ id: 11 }])
      expect(await failure(() => add(db, 12, 22))).toMatchObject({
        code: 'DAL_UNAVAILABLE',
        message: expect.stringContaining('the decision log is in ds0'),
      })
      expect(await read(db, 12)).toEqual([])
      await db.destroy()
    })

    it.for(['refuse', 'silence'])(
      'a running process commits in one source without the source of the log, and closes (%s)',
      async (fault, { expect }) => {
        const { relay, open } = await threeSources('ds0')
        const db = open()
        await db.transaction().execute((tx) => add(tx, 1, 11))
        relay[fault]()
        await db.transaction().execute((tx) => add(tx, 12))
        expect(await read(db, 12)).toEqual([{ id: 12 }])
        await db.destroy()
      },
    )

    // The driver of MySQL closes a connection between the statements of a transaction.
    if (engine !== 'postgres') return

    it.for([
      ['within connectTimeoutMs', undefined, 4_000, [5]],
      ['too late, while it answers on an open one', 2_000, 60_000, [1, 1, 1, 1, 1]],
    ])(
      'destroy() waits for a transaction on a server that accepts new connections %s',
      async ([, connectTimeoutMs, delayMs, seconds], { expect }) => {
        const relay = await startRelay(made, await made.url())
        const db = new Kysely({ dialect: dialect(relay.url, { connectTimeoutMs }) })
        const tx = await db.startTransaction().execute()

        relay.delay(delayMs)
        const destroyed = db.destroy()
        for (const each of seconds) await sql`select pg_sleep(${each})`.execute(tx)
        await expect(tx.commit().execute()).resolves.toBeUndefined()
        await destroyed
      },
    )
  })
}
