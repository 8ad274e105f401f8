import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { rebalance } from '../../src/dal/internal.ts'
import { databases, failure } from './databases.ts'
import { count, createTables, TABLES } from './sharding.ts'

const ORDERS = 300

/** Two sources with orders, their items and a region, and the configuration with a third source. */
export async function twoFullSources(made, orders = ORDERS) {
  const sources = await made.sources(3)
  const { ds2: _, ...two } = sources
  const before = { sources: two, tables: TABLES, crossSourceWrites: 'best-effort' }
  const db = made.sharded(before)
  await createTables(db)
  await db.insertInto('regions').values({ id: 1, name: '华北' }).execute()
  const rows = Array.from({ length: orders }, (_, n) => ({
    user_id: 2n ** 62n + BigInt(n),
    id: n,
    region: 1,
    note: n % 3 ? `o'${n}\\😀` : null,
  }))
  await db.insertInto('orders').values(rows).execute()
  await db
    .insertInto('items')
    .values(rows.map(({ user_id, id }) => ({ user_id, order_id: id })))
    .execute()
  return { db, before, after: { ...before, sources }, contents: await contentsOf(db) }
}

/** Runs statements on one connection, and closes it. */
export async function runSql(made, url, ...statements) {
  const db = made.plain(url)
  await db.connection().execute(async (own) => {
    for (const statement of statements) await sql.raw(statement).execute(own)
  })
  await db.destroy()
}

export function contentsOf(db) {
  return db
    .selectFrom('orders')
    .innerJoin('items', 'items.user_id', 'orders.user_id')
    .innerJoin('regions', 'regions.id', 'orders.region')
    .select(['orders.user_id', 'orders.id', 'note', 'name'])
    .orderBy('orders.id')
    .execute()
}

export function rebalancing(engine) {
  describe(`rebalance on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })

    it('moves a third of the rows to a new source, resumes after each phase fails, and refuses other processes', async () => {
      const { db, before, after, contents } = await twoFullSources(made)
      const codeOf = async (options) =>
        (await failure(made.sharded(options).selectFrom('orders').selectAll())).code
      const { tables } = await rebalance(after, { dryRun: true })
      const moved = tables.find(({ name }) => name === 'orders')
      expect(moved.newShards).toEqual(['ds2.orders_0', 'ds2.orders_1'])
      expect(moved.rows).toBeGreaterThan(ORDERS / 4)
      expect(moved.rows).toBeLessThan(ORDERS / 2)
      expect(await contentsOf(db)).toEqual(contents)

      for (const failing of ['copy', 'clean']) {
        const onProgress = ({ phase, done, total }) => {
          if (phase === failing && done > total / 3) throw new Error('interrupted')
        }
        await expect(rebalance(after, { onProgress })).rejects.toThrow('interrupted')
        expect([await codeOf(before), await codeOf(after)]).toEqual(['DAL_REBALANCING', 'DAL_REBALANCING'])
      }
      expect((await failure(db.selectFrom('orders').selectAll())).code).toBe('DAL_REBALANCING')
      expect(await failure(() => rebalance(before))).toMatchObject({ code: 'DAL_REBALANCE_FAILED' })

      expect((await rebalance(after)).hasChanged).toBe(true)
      const grown = made.sharded(after)
      expect(await contentsOf(grown)).toEqual(contents)
      for (const { user_id } of contents.slice(0, 30))
        expect(
          await grown.selectFrom('orders').select('id').where('user_id', '=', user_id).execute(),
        ).toHaveLength(1)
      const third = made.plain(after.sources.ds2)
      expect((await count(third, 'orders_0')) + (await count(third, 'orders_1'))).toBe(moved.rows)
      expect(await codeOf(before)).toBe('DAL_LAYOUT_MISMATCH')
      expect((await rebalance(after)).hasChanged).toBe(false)
    })

    if (engine !== 'sqlite') return

    it('deletes nothing if a copy differs from its original, and copies again next time', async () => {
      const { after, contents } = await twoFullSources(made)
      await expect(
        rebalance(after, { onProgress: ({ phase }) => expect(phase).toBe('copy') }),
      ).rejects.toThrow("to be 'copy'")
      await made.plain(after.sources.ds2).updateTable('orders_1').set({ note: 'changed' }).execute()
      expect(await failure(() => rebalance(after))).toMatchObject({
        code: 'DAL_REBALANCE_FAILED',
        message: expect.stringMatching(/ds2.orders_1 has \d+ rows with the checksum/),
      })
      await rebalance(after)
      expect(await contentsOf(made.sharded(after))).toEqual(contents)
    })

    it('changes nothing while a transaction is in doubt, or if rows would move between old shards', async () => {
      const { db, before, after, contents } = await twoFullSources(made, 40)
      const reshuffled = { ...before, tables: { ...TABLES, orders: { key: 'user_id', tablesPerSource: 3 } } }
      expect((await failure(() => rebalance(reshuffled))).message).toMatch(/only to new shards/)
      const direct = made.plain(before.sources.ds1)
      await direct.schema
        .createTable('fenbu_prepared')
        .as(direct.selectNoFrom((eb) => eb.lit(1).as('slot')))
        .execute()
      expect((await failure(() => rebalance(after, { timeoutMs: 0 }))).message).toMatch(
        /ds1 has 1 prepared transactions/,
      )
      expect(await contentsOf(db)).toEqual(contents)
    })

    it('extends a time interval, and gives its periods to a new source', async () => {
      const { ds2, ...sources } = await made.sources(3)
      const optionsOf = (to, more) => ({
        sources: { ...sources, ...more },
        tables: { events: { key: 'at', interval: { unit: 'month', from: '2026-01-01', to } } },
        crossSourceWrites: 'best-effort',
      })
      const db = made.sharded(optionsOf('2026-05-01'))
      await db.schema.createTable('events').addColumn('at', 'timestamptz').execute()
      const rows = [1, 2, 3, 4, 5].map((month) => ({ at: new Date(`2026-0${month}-15Z`) }))
      await db.insertInto('events').values(rows.slice(0, 4)).execute()
      await rebalance(optionsOf('2026-06-01', { ds2 }))
      const longer = made.sharded(optionsOf('2026-06-01', { ds2 }))
      await longer.insertInto('events').values(rows[4]).execute()
      expect(await longer.selectFrom('events').selectAll().orderBy('at').execute()).toEqual(rows)
      const tables = await made.plain(sources.ds0).introspection.getTables()
      expect(tables.map(({ name }) => name).filter((name) => name.startsWith('events'))).toEqual([
        'events_202601',
        'events_202604',
      ])
    })

    it('keeps the rows of the other periods if the oldest table is missing', async () => {
      const sources = await made.sources(2)
      const optionsOf = (from) => ({
        sources,
        tables: { events: { key: 'at', interval: { unit: 'month', from, to: '2026-05-01' } } },
        crossSourceWrites: 'best-effort',
      })
      const db = made.sharded(optionsOf('2026-01-01'))
      await db.schema.createTable('events').addColumn('at', 'timestamptz').execute()
      const rows = [2, 3, 4].map((month) => ({ at: new Date(`2026-0${month}-15Z`) }))
      await db.insertInto('events').values(rows).execute()
      await made.plain(sources.ds0).schema.dropTable('events_202601').execute()

      await expect(rebalance(optionsOf('2026-03-01'))).rejects.toThrow(/events_202602.* has no shard/)

      // Each remaining month changes its source.
      await rebalance(optionsOf('2026-02-01'))
      const shorter = made.sharded(optionsOf('2026-02-01'))
      expect(await shorter.selectFrom('events').selectAll().orderBy('at').execute()).toEqual(rows)
    })
  })
}
