// Behaviour of sharded() that the differential test does not reach: refusals, hints, ids, limits, the layout and DDL.
import { CamelCasePlugin, CompiledQuery, type Kysely, Migrator, sql } from 'kysely'
import { beforeAll, describe, expect, it } from 'vitest'
import { preview, route } from '../../src/dal/index.ts'
import { freePort } from '../free-port.ts'
import { databases, failure } from './databases.ts'

export const TABLES = {
  orders: { key: 'user_id', tablesPerSource: 2 },
  items: { key: 'user_id', boundTo: 'orders' },
  regions: 'broadcast',
}

/** Keys whose shards are ds0.orders_0, ds0.orders_1, ds1.orders_0 and ds1.orders_1. */
export const KEYS = [3, 1, 7, 2]

export async function createTables(db) {
  await db.schema
    .createTable('regions')
    .addColumn('id', 'integer', (column) => column.primaryKey())
    .addColumn('name', 'varchar(20)')
    .execute()
  await db.schema
    .createTable('orders')
    .addColumn('user_id', 'bigint', (column) => column.notNull())
    .addColumn('id', 'bigint', (column) => column.notNull())
    .addColumn('region', 'integer')
    .addColumn('note', 'varchar(50)')
    .addPrimaryKeyConstraint('orders_key', ['user_id', 'id'])
    .addForeignKeyConstraint('orders_region', ['region'], 'regions', ['id'])
    .execute()
  await db.schema
    .createTable('items')
    .addColumn('user_id', 'bigint', (column) => column.notNull())
    .addColumn('order_id', 'bigint', (column) => column.notNull())
    .addForeignKeyConstraint('items_order', ['user_id', 'order_id'], 'orders', ['user_id', 'id'])
    .execute()
  await db.schema.createIndex('orders_note').on('orders').column('note').execute()
}

export const count = async (db, table) =>
  Number(
    (
      await db
        .selectFrom(table)
        .select((eb) => eb.fn.countAll().as('n'))
        .executeTakeFirst()
    ).n,
  )

export function sharding(engine) {
  describe(`sharded() on ${engine}`, () => {
    const made = databases(engine)
    let sources: Record<string, string>
    let db: Kysely<unknown>
    const open = (options = {}, config = {}) =>
      made.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort', ...options }, config)
    const inEveryShard = (id, more = {}) => KEYS.map((user_id) => ({ user_id, id, ...more }))
    const withId = (id, on = db) => on.selectFrom('orders').selectAll().where('id', '=', id).execute()
    const tablesOf = async (query) =>
      (await preview(query)).statements.flatMap(({ source, tables }) =>
        tables.map((table) => `${source}.${table}`),
      )

    beforeAll(async () => {
      sources = await made.sources()
      db = open()
      await createTables(db)
      await db.insertInto('regions').values({ id: 1, name: 'north' }).execute()
      await db
        .insertInto('orders')
        .values(inEveryShard(1, { region: 1, note: 'first' }))
        .execute()
    })

    it('stores each row in the actual table that preview names, and a broadcast row in every source', async () => {
      for (const [at, key] of KEYS.entries()) {
        const [source, table] = [`ds${at >> 1}`, `orders_${at % 2}`]
        for (const given of [key, BigInt(key), String(key)])
          expect(await tablesOf(db.selectFrom('orders').selectAll().where('user_id', '=', given))).toEqual([
            `${source}.${table}`,
          ])
        const direct = made.plain(sources[source])
        expect(await direct.selectFrom(table).select('user_id').execute()).toEqual([{ user_id: String(key) }])
        expect(await count(direct, 'regions')).toBe(1)
      }
    })

    it('refuses DISTINCT in raw SQL, which each shard would apply to its own rows', async () => {
      const orders = db.selectFrom('orders').where('id', '=', 1)
      for (const selected of [
        sql`distinct region`,
        sql`${sql`distinct`} region`,
        db.fn.count(sql`distinct region`),
      ])
        expect(await failure(() => orders.select(selected.as('n')).execute())).toMatchObject({
          code: 'DAL_MERGE_UNSUPPORTED',
        })
    })

    it('refuses a table whose name differs from a configured one only in case and underscores', async () => {
      const tables = { orderItems: { key: 'userId' } }
      const camel = open({ sources: await made.sources(), tables }, { plugins: [new CamelCasePlugin()] })
      const create = camel.schema.createTable('orderItems').addColumn('userId', 'integer')
      for (const query of [create, camel.selectFrom('orderItems').selectAll()])
        expect(await failure(() => query.execute())).toMatchObject({
          code: 'DAL_LAYOUT_MISMATCH',
          message: expect.stringMatching(/order_items.*orderItems/),
        })
    })

    it('routes by IN, AND and OR, and sends one statement to each source', async () => {
      const orders = db.selectFrom('orders').selectAll()
      expect(await tablesOf(orders.where('user_id', 'in', KEYS.slice(1, 3)))).toEqual([
        'ds0.orders_1',
        'ds1.orders_0',
      ])
      expect(await tablesOf(orders.where('user_id', 'in', KEYS).where('user_id', '=', KEYS[3]))).toEqual([
        'ds1.orders_1',
      ])
      expect(
        await tablesOf(orders.where((eb) => eb('user_id', '=', KEYS[0]).or('user_id', '=', KEYS[1]))),
      ).toEqual(['ds0.orders_0', 'ds0.orders_1'])
      expect(
        await preview(
          orders.where('user_id', '=', KEYS[0]).where(sql`id = 1 or id = 2`).orderBy('id').limit(3).offset(1),
        ),
      ).toMatchObject({
        route: 'merge',
        statements: [{ source: 'ds0' }, { source: 'ds1' }],
        merge: ['concatenate', 'sort', 'skip 1', 'take 3'],
      })
    })

    it('routes a repeated lookup by its key, also if another parameter once had the same value', async () => {
      const find = async (key) =>
        (
          await db
            .selectFrom('orders')
            .select('user_id')
            .where('id', '=', 1)
            .where('user_id', '=', key)
            .execute()
        ).map((row) => Number(row.user_id))
      for (const key of [1, ...KEYS, ...KEYS]) expect(await find(key)).toEqual([key])
      expect([await find(null), await find('07')]).toEqual([[], [7]])
    })

    it('sorts by a name that only the select list makes unambiguous', async () => {
      const joined = db.selectFrom('orders').innerJoin('regions', 'regions.id', 'orders.region')
      expect(await joined.selectAll('orders').orderBy('id').execute()).toHaveLength(4)
    })

    it('follows a hint, for one query only', async () => {
      const query = db.selectFrom('orders').select('user_id').where('id', '=', 1)
      expect(await query.withPlugin(route({ key: KEYS[2] })).execute()).toEqual([
        { user_id: String(KEYS[2]) },
      ])
      expect(await query.withPlugin(route({ source: 'ds1' })).execute()).toHaveLength(2)
      expect(await query.execute()).toHaveLength(4)
      const raw = sql`select user_id from ${sql.table('orders')} where id = ${1}`
      expect((await raw.execute(db.withPlugin(route({ key: KEYS[3] })))).rows).toEqual([
        { user_id: String(KEYS[3]) },
      ])
      expect(
        (await sql`select id from orders_0 where id = 1`.execute(db.withPlugin(route({ source: 'ds1' }))))
          .rows,
      ).toHaveLength(1)
      expect(await failure(query.withPlugin(route({ source: 'ds9' })))).toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    it('generates missing ids, and returns the rows of a split insert in their order', async () => {
      let next = 100n
      const generating = open(
        {
          tables: {
            ...TABLES,
            orders: { ...TABLES.orders, id: { column: 'id', from: { take: async () => next++ } } },
          },
        },
        { plugins: [new CamelCasePlugin()] },
      )
      const rows = [{ userId: KEYS[3] }, { userId: KEYS[0], id: 7 }, { userId: KEYS[2] }, { userId: KEYS[3] }]
      expect(
        await generating.insertInto('orders').values(rows).returning(['userId', 'id']).execute(),
      ).toEqual(['100', '7', '101', '102'].map((id, at) => ({ userId: String(rows[at].userId), id })))
      expect(await generating.insertInto('orders').values({ userId: 5 }).executeTakeFirst()).toEqual({
        insertId: 103n,
        numInsertedOrUpdatedRows: 1n,
      })
    })

    it.each([
      ['a missing key', 'DAL_KEY_MISSING', () => db.insertInto('orders').values({ id: 2 })],
      [
        'a key missing in one row',
        'DAL_KEY_MISSING',
        () => db.insertInto('orders').values([{ user_id: 1, id: 2 }, { id: 2 }]),
      ],
      ['a NULL key', 'DAL_KEY_MISSING', () => db.insertInto('orders').values({ user_id: null, id: 2 })],
      [
        'a computed key',
        'DAL_KEY_MISSING',
        () => db.insertInto('orders').values({ user_id: sql`1 + 1`, id: 2 }),
      ],
      ['a fractional key', 'DAL_KEY_INVALID', () => db.insertInto('orders').values({ user_id: 1.5, id: 2 })],
      [
        'an unsafe number as key',
        'DAL_KEY_INVALID',
        () => db.insertInto('orders').values({ user_id: 2 ** 60, id: 2 }),
      ],
      [
        'an update of the key',
        'DAL_KEY_UPDATE',
        () => db.updateTable('orders').set({ user_id: 9 }).where('user_id', '=', 1),
      ],
      [
        'an upsert of the key',
        'DAL_KEY_UPDATE',
        () =>
          db
            .insertInto('orders')
            .values({ user_id: 1, id: 2 })
            .onConflict((c) => c.columns(['user_id', 'id']).doUpdateSet({ user_id: 3 })),
      ],
      [
        'a conflict target without the key',
        'DAL_CONSTRAINT_UNSUPPORTED',
        () =>
          db
            .insertInto('orders')
            .values({ user_id: 1, id: 2 })
            .onConflict((c) => c.column('id').doNothing()),
      ],
      [
        'INSERT … SELECT without a list of columns',
        'DAL_UNSUPPORTED',
        () => db.insertInto('orders').expression(db.selectFrom('orders').selectAll()),
      ],
      [
        'a join off the key',
        'DAL_CROSS_SHARD_QUERY',
        () => db.selectFrom('orders').innerJoin('items', 'items.order_id', 'orders.id').selectAll(),
      ],
      [
        'a join with an unsharded table',
        'DAL_CROSS_SHARD_QUERY',
        () => db.selectFrom('orders').innerJoin('plain', 'plain.id', 'orders.id').selectAll(),
      ],
      [
        'a subquery on another shard',
        'DAL_CROSS_SHARD_QUERY',
        () =>
          db
            .selectFrom('orders')
            .selectAll()
            .where('user_id', '=', KEYS[0])
            .where('id', 'in', db.selectFrom('items').select('order_id').where('user_id', '=', KEYS[3])),
      ],
      ['a raw statement', 'DAL_RAW_SQL', () => ({ execute: () => sql`select * from ORDERS`.execute(db) })],
      [
        'a raw compiled query',
        'DAL_RAW_SQL',
        () => ({ execute: () => db.executeQuery(CompiledQuery.raw('delete from orders_0')) }),
      ],
      [
        'sql.table without a hint',
        'DAL_RAW_SQL',
        () => ({ execute: () => sql`select * from ${sql.table('orders')}`.execute(db) }),
      ],
      [
        'a raw subquery',
        'DAL_RAW_SQL',
        () => db.selectFrom('regions').selectAll().where(sql`id in (select region from orders)`),
      ],
      [
        'changed parameters',
        'DAL_RAW_SQL',
        () => ({
          execute: () =>
            db.executeQuery({
              ...db.selectFrom('orders').selectAll().where('user_id', '=', 1).compile(),
              parameters: [2],
            }),
        }),
      ],
      [
        'an unknown aggregate in raw SQL',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select(sql`stddev(id)`.as('n')),
      ],
      [
        'an unknown aggregate as a plain function',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select((eb) => eb.fn('stddev', ['id']).as('n')),
      ],
      [
        'an ungrouped column',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select((eb) => ['note', eb.fn.max('id').as('n')]),
      ],
      [
        'an order by position',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select('id').orderBy(sql`1`),
      ],
      [
        'a direction in raw SQL',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select('id').orderBy(sql`id desc`),
      ],
      [
        'a limit in raw SQL',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select('id').where(sql`true limit 1`),
      ],
      [
        'a lock with a limit',
        'DAL_MERGE_UNSUPPORTED',
        () => db.selectFrom('orders').select('id').limit(1).forUpdate(),
      ],
      ['a delete with a limit', 'DAL_MERGE_UNSUPPORTED', () => db.deleteFrom('orders').limit(1)],
      [
        'a unique index without the key',
        'DAL_CONSTRAINT_UNSUPPORTED',
        () => db.schema.createIndex('one').unique().on('orders').column('id'),
      ],
      [
        'a counter',
        'DAL_CONSTRAINT_UNSUPPORTED',
        () => db.schema.alterTable('orders').addColumn('n', 'serial'),
      ],
      [
        'a foreign key across shards',
        'DAL_CONSTRAINT_UNSUPPORTED',
        () => db.schema.createTable('plain').addColumn('id', 'bigint', (c) => c.references('orders.id')),
      ],
      [
        'a renamed key',
        'DAL_KEY_UPDATE',
        () => db.schema.alterTable('orders').renameColumn('user_id', 'owner'),
      ],
      [
        'a view',
        'DAL_UNSUPPORTED',
        () => db.schema.createView('recent').as(db.selectFrom('orders').selectAll()),
      ],
    ])('refuses %s with %s, naming the table and a remedy', async (_, code, query) => {
      const error = await failure(query())
      expect(error).toMatchObject({
        code,
        outcome: 'not-executed',
        message: expect.stringMatching(/orders.*; \w|orders.*must be/),
      })
      expect(await withId(2)).toEqual([])
    })

    it('refuses a write that could make the copies of a broadcast table differ', async () => {
      expect(await failure(db.updateTable('regions').set({ name: sql`current_timestamp` }))).toMatchObject({
        code: 'DAL_BROADCAST_WRITE',
      })
      expect(await failure(() => sql`delete from regions`.execute(db))).toMatchObject({ code: 'DAL_RAW_SQL' })
      expect((await sql`select name from regions`.execute(db)).rows).toEqual([{ name: 'north' }])
    })

    it('refuses a merge beyond the row budget, but streams it', async () => {
      const small = open({ maxMergeRows: 3 })
      const query = small.selectFrom('orders').select('user_id').where('id', '=', 1).orderBy('user_id')
      for (const large of [query, query.limit(1).offset(3), query.distinct()])
        expect(await failure(large)).toMatchObject({
          code: 'DAL_ROW_BUDGET',
          message: expect.stringContaining('orders'),
        })
      expect(await query.limit(3).execute()).toHaveLength(3)
      const streamed = []
      for await (const { user_id } of query.stream(1)) streamed.push(Number(user_id))
      expect(streamed).toEqual(KEYS.toSorted((a, b) => a - b))
    })

    it('merges streams that are longer than one fetch', async () => {
      const rows = Array.from({ length: 2_500 }, (_, n) => ({ user_id: n % 97, id: 10_000 + n }))
      await db.insertInto('orders').values(rows).execute()
      const ids = []
      for await (const { id } of db
        .selectFrom('orders')
        .select('id')
        .where('id', '>=', 10_000)
        .orderBy('id', 'desc')
        .stream())
        ids.push(Number(id))
      expect(ids).toEqual(rows.map(({ id }) => id).reverse())
      expect(
        (await db.deleteFrom('orders').where('id', '>=', 10_000).executeTakeFirst()).numDeletedRows,
      ).toBe(2_500n)
    })

    it('refuses a write to several sources unless it is atomic or best effort', async () => {
      const strict = open({ crossSourceWrites: undefined })
      const refusal = {
        code: 'DAL_CROSS_SOURCE_WRITE',
        message: expect.stringMatching(/orders.*ds0 and ds1/),
      }
      expect(await failure(strict.insertInto('orders').values(inEveryShard(3)))).toMatchObject(refusal)
      const oneByOne = () =>
        strict.transaction().execute(async (trx) => {
          for (const row of inEveryShard(3)) await trx.insertInto('orders').values(row).execute()
        })
      expect(await failure(oneByOne)).toMatchObject(refusal)
      expect(await withId(3)).toEqual([])
      await strict.insertInto('orders').values(inEveryShard(3).slice(0, 2)).execute()
      expect(await withId(3)).toHaveLength(2)
    })

    it('leaves no row of a split insert that fails, also within a transaction that goes on', async () => {
      const rows = [...inEveryShard(4), { user_id: KEYS[3], id: 1 }]
      expect(await failure(db.insertInto('orders').values(rows))).toMatchObject({
        code: 'DAL_UNIQUE_VIOLATION',
      })
      await db.transaction().execute(async (trx) => {
        await failure(trx.insertInto('orders').values(rows))
        await trx.insertInto('orders').values(inEveryShard(5)).execute()
      })
      expect([(await withId(4)).length, (await withId(5)).length]).toEqual([0, 4])
    })

    it('rolls back to a savepoint in a source that joined after it', async () => {
      const trx = await db.startTransaction().execute()
      await trx.insertInto('orders').values(inEveryShard(6)[0]).execute()
      const inner = await trx.savepoint('point').execute()
      await inner.insertInto('orders').values(inEveryShard(6).slice(1)).execute()
      await inner.rollbackToSavepoint('point').execute()
      await trx.commit().execute()
      expect(await withId(6)).toHaveLength(1)
    })

    it('refuses a configuration that differs from the recorded layout', async () => {
      const tryWith = (options, table = 'orders') => failure(open(options).selectFrom(table).selectAll())
      const mismatch = (text) => ({ code: 'DAL_LAYOUT_MISMATCH', message: expect.stringMatching(text) })
      const empty = await made.url()
      expect(
        await tryWith({ tables: { ...TABLES, orders: { key: 'user_id', tablesPerSource: 4 } } }),
      ).toMatchObject(mismatch(/is configured as.*rebalance/))
      expect(await tryWith({ sources: { ...sources, ds2: empty } })).toMatchObject(
        mismatch(/ds0, ds1, ds2.*rebalance/),
      )
      expect(await tryWith({ sources: { ds0: sources.ds1, ds1: sources.ds0 } })).toMatchObject(
        mismatch(/URL of ds0 leads to the database of ds1/),
      )
      expect(await tryWith({ sources: { ...sources, ds1: empty } })).toMatchObject(
        mismatch(/ds1 has no recorded layout/),
      )
      expect(await tryWith({ sources: { ...sources, ds0: empty } })).toMatchObject(
        mismatch(/ds0 has no recorded layout/),
      )
      expect(await tryWith({ tables: { orders: TABLES.orders } }, 'regions')).toMatchObject(
        mismatch(/regions.*lacks it/),
      )
      await db.schema.createTable('legacy').addColumn('id', 'integer').execute()
      expect(await tryWith({ tables: { ...TABLES, legacy: { key: 'id' } } })).toMatchObject(
        mismatch(/legacy is newly configured/),
      )
      expect(await tryWith({ tables: { ...TABLES, later: { key: 'id' } } }, 'later')).toMatchObject({
        code: 'DAL_TABLE_MISSING',
      })
    })

    it('records the layout once when several processes start together', async () => {
      const fresh = await made.sources()
      const starts = Array.from({ length: 4 }, () => sql`select 1 as one`.execute(open({ sources: fresh })))
      expect((await Promise.all(starts)).map(({ rows }) => Number(rows[0].one))).toEqual([1, 1, 1, 1])
    })

    it('resumes a migration that failed on the last shard', async () => {
      const up = async (on) => {
        await on.schema.createTable('audit').addColumn('id', 'integer').execute()
        await on.schema.alterTable('orders').addColumn('extra', 'integer').execute()
        await on.schema
          .createIndex('orders_once')
          .unique()
          .on('orders')
          .columns(['user_id', 'note'])
          .execute()
      }
      const down = async (on) => {
        const drop = on.schema.dropIndex('orders_once')
        await (engine === 'sqlite' || engine === 'postgres' ? drop : drop.on('orders')).execute()
        await on.schema.alterTable('orders').dropColumn('extra').execute()
        await on.schema.dropTable('audit').execute()
      }
      const migrator = () =>
        new Migrator({ db: open(), provider: { getMigrations: async () => ({ first: { up, down } }) } })
      await db.insertInto('orders').values({ user_id: KEYS[3], id: 8, note: 'first' }).execute()
      expect((await migrator().migrateToLatest()).error).toMatchObject({
        code: 'DAL_DDL_INCOMPLETE',
        cause: { code: 'DAL_UNIQUE_VIOLATION' },
      })
      expect(await failure(db.schema.alterTable('items').addColumn('other', 'integer'))).toMatchObject({
        code: 'DAL_DDL_INCOMPLETE',
      })
      await db.deleteFrom('orders').where('id', '=', 8).execute()
      for (const step of ['migrateToLatest', 'migrateDown', 'migrateToLatest'])
        expect(await migrator()[step]()).toEqual({
          results: [expect.objectContaining({ status: 'Success' })],
        })
      for (const user_id of KEYS)
        expect(
          await failure(db.insertInto('orders').values({ user_id, id: 9, note: 'first', extra: 1 })),
        ).toMatchObject({ code: 'DAL_UNIQUE_VIOLATION' })
      const names = (await db.introspection.getTables()).map(({ name }) => name)
      expect(names.filter((name) => name !== 'legacy').sort()).toEqual([
        'audit',
        'items',
        'orders',
        'regions',
      ])
    })

    it('runs a migration once when several migrators start together', async () => {
      for (const url of [undefined, await made.url()]) {
        const ran = []
        const up = (on) =>
          on.schema
            .createTable(`once_${ran.push('up')}`)
            .addColumn('id', 'integer')
            .execute()
        const provider = { getMigrations: async () => ({ only: { up } }) }
        const migrate = () =>
          new Migrator({
            db: url ? made.plain(url) : open(),
            provider,
            migrationTableName: 'other',
          }).migrateToLatest()
        expect(
          (await Promise.all([migrate(), migrate(), migrate()])).flatMap(({ error }) => error ?? []),
        ).toEqual([])
        expect(ran).toEqual(['up'])
      }
    })

    it('reads a column that was added after a query had been repeated', async () => {
      const single = open({ poolSize: 1 })
      const query = single.selectFrom('orders').selectAll().where('user_id', '=', KEYS[0]).where('id', '=', 1)
      for (let n = 0; n < 3; n++) await query.execute()
      if (engine === 'postgres') expect(await count(single, 'pg_prepared_statements')).toBe(1)
      await db.schema.alterTable('orders').addColumn('late', 'integer').execute()
      for (let n = 0; n < 3; n++) expect(await query.execute()).toMatchObject([{ late: null }])
    })

    it('forgets a schema change that no shard accepted', async () => {
      expect((await failure(db.schema.alterTable('orders').dropColumn('none'))).code).not.toMatch(/^DAL_/)
      await db.schema.alterTable('items').addColumn('other', 'integer').execute()
      expect(await db.selectFrom('items').select('other').execute()).toEqual([])
    })

    it('routes ranges and time intervals, and refuses a key outside them', async () => {
      const tables = {
        ...TABLES,
        ledger: {
          key: 'n',
          ranges: [
            { below: 10, source: 'ds0' },
            { below: 20, source: 'ds1' },
          ],
        },
        events: { key: 'at', interval: { unit: 'month', from: '2026-01-01', to: '2026-04-01' } },
      }
      const ordered = open({ tables })
      await ordered.schema.createTable('ledger').addColumn('n', 'integer').execute()
      await ordered.schema.createTable('events').addColumn('at', 'timestamptz').execute()
      expect(await tablesOf(ordered.selectFrom('ledger').selectAll().where('n', '<', 10))).toEqual([
        'ds0.ledger_0',
      ])
      expect(
        await tablesOf(
          ordered.selectFrom('events').selectAll().where('at', '>=', new Date('2026-02-28T23:59:59Z')),
        ),
      ).toEqual(['ds1.events_202602', 'ds0.events_202603'])
      expect(await ordered.selectFrom('ledger').selectAll().where('n', '=', 20).execute()).toEqual([])
      for (const [table, row] of [
        ['ledger', { n: 20 }],
        ['events', { at: new Date('2026-04-01Z') }],
        ['events', { at: '2026-02-01T00:00:00+08:00' }],
      ])
        expect(await failure(ordered.insertInto(table).values(row))).toMatchObject({
          code: 'DAL_KEY_INVALID',
        })
    })

    it('refuses a key under a collation that ignores case', async () => {
      if (engine === 'postgres')
        for (const url of Object.values(sources))
          await sql`create collation nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`.execute(
            made.plain(url),
          )
      const folding = open({ tables: { ...TABLES, names: { key: 'name' } } })
      const type = engine === 'sqlite' || engine === 'postgres' ? sql`text collate nocase` : 'varchar(20)'
      expect(await failure(folding.schema.createTable('names').addColumn('name', type))).toMatchObject({
        code: 'DAL_KEY_INVALID',
        message: expect.stringContaining('binary collation'),
      })
    })

    it('groups text as its collation does', async () => {
      const type =
        { sqlite: sql`text collate nocase`, postgres: sql`text collate "und-x-icu"` }[engine] ?? 'varchar(20)'
      await db.schema.alterTable('items').addColumn('word', type).execute()
      await db
        .insertInto('items')
        .values(KEYS.map((user_id, at) => ({ user_id, order_id: 1, word: ['a', 'A', 'B', 'b'][at] })))
        .execute()
      const words = db.selectFrom('items').select('word')
      if (engine !== 'postgres')
        return expect(
          (await words.distinct().orderBy('word').execute()).map(({ word }) => word.toLowerCase()),
        ).toEqual(['a', 'b'])
      const sorted = await words.distinct().orderBy('word').execute()
      expect(sorted.map(({ word }) => word)).toEqual(['a', 'A', 'b', 'B'])
      expect(
        (await words.orderBy('word', (order) => order.collate('C')).execute()).map(({ word }) => word),
      ).toEqual(['A', 'B', 'a', 'b'])
    })

    if (engine === 'sqlite') return

    it('rounds an average as the engine does', async () => {
      const averages = []
      for (const on of [
        open({ tables: { ...TABLES, rates: { key: 'user_id' } } }),
        made.plain(await made.url()),
      ]) {
        await on.schema
          .createTable('rates')
          .addColumn('user_id', 'integer')
          .addColumn('rate', 'decimal(12, 5)')
          .execute()
        await on
          .insertInto('rates')
          .values(['1', '1', '0'].map((rate, at) => ({ user_id: KEYS[at], rate })))
          .execute()
        averages.push(
          await on
            .selectFrom('rates')
            .select((eb) => eb.fn.avg('rate').as('mean'))
            .execute(),
        )
      }
      expect(averages[0]).toEqual(averages[1])
    })

    it('sorts an enum by its declared order, not by its text', async () => {
      if (engine === 'postgres') await db.schema.createType('size').asEnum(['small', 'large']).execute()
      await db.schema
        .alterTable('items')
        .addColumn('size', engine === 'postgres' ? sql`size` : sql`enum('small', 'large')`)
        .execute()
      await db.updateTable('items').set({ size: 'small' }).execute()
      const sizes = db.selectFrom('items').select('size')
      expect(await sizes.distinct().execute()).toEqual([{ size: 'small' }])
      await db
        .insertInto('items')
        .values(KEYS.map((user_id) => ({ user_id, order_id: 1, size: 'large' })))
        .execute()
      expect(await sizes.distinct().orderBy('size').execute()).toEqual([{ size: 'small' }, { size: 'large' }])
    })

    it('serves the other shards while one is down, and never returns a partial result', async () => {
      const down = new URL(sources.ds1)
      down.port = String(await freePort())
      const degraded = open({ sources: { ...sources, ds1: down.href } })
      expect(
        await degraded
          .selectFrom('orders')
          .select('note')
          .where('user_id', '=', KEYS[0])
          .where('id', '=', 1)
          .execute(),
      ).toEqual([{ note: 'first' }])
      for (const query of [
        degraded.selectFrom('orders').selectAll(),
        degraded.insertInto('orders').values(inEveryShard(20)),
      ])
        expect(await failure(query)).toMatchObject({
          code: 'DAL_UNAVAILABLE',
          outcome: 'not-executed',
          message: expect.stringMatching(/orders.*ds1/),
        })
      expect(await withId(20)).toEqual([])
    })
  })
}
