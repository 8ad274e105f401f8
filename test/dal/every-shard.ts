// Schema changes in raw SQL, `dropIndex`, and the comparisons of `fenbu dal verify`.
import { Migrator, sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { preview, route } from '../../src/dal/index.ts'
import { rebalance } from '../../src/dal/internal.ts'
import { rowsOf } from './adopt.ts'
import { databases, failure } from './databases.ts'
import { matching, report } from './obstacles.ts'
import { runSql } from './rebalance.ts'

const orders = sql.table('orders')
const onEveryShard = (db, statement) => statement.execute(db.withPlugin(route({ everyShard: true })))

export function everyShard(engine) {
  describe(`schema changes on every shard of ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const isPostgres = engine === 'postgres'
    const isMySql = !isPostgres && engine !== 'sqlite'
    const concurrently = sql.raw(isPostgres ? 'concurrently' : '')
    const triggerBody =
      { postgres: 'execute function suppress_redundant_updates_trigger()', sqlite: 'begin select 1; end' }[
        engine
      ] ?? 'set new.ref = 1'
    const createTrigger = sql`create trigger ${sql.id('by_hand')} before update on ${orders} for each row ${sql.raw(triggerBody)}`
    const ALL = (name) =>
      ['ds0', 'ds1'].flatMap((source) => [0, 1].map((suffix) => `${source}.${name}_${suffix}`))

    const createOrders = (db) =>
      db.schema.createTable('orders').addColumn('id', 'integer').addColumn('ref', 'integer').execute()
    const start = async (tablesPerSource = 2) => {
      const sources = await made.sources()
      const options = {
        sources,
        tables: { orders: { key: 'id', tablesPerSource }, tags: 'broadcast' },
        crossSourceWrites: 'best-effort',
      }
      const db = made.sharded(options)
      await createOrders(db)
      await db.schema.createTable('tags').addColumn('id', 'integer').execute()
      return { db, options, sources }
    }
    /** The valid indexes and the triggers whose names begin with `by`. */
    const namesIn = async (sources) => {
      const catalog =
        {
          postgres:
            'select indexrelid::regclass::text as name from pg_index where indisvalid union select tgname::text from pg_trigger',
          sqlite: 'select name from sqlite_schema',
        }[engine] ??
        `select index_name as name from information_schema.statistics where table_schema = database()
          union select trigger_name from information_schema.triggers where trigger_schema = database()`
      const names = []
      for (const [source, url] of Object.entries(sources))
        for (const { name } of await rowsOf(made, url, catalog))
          if (name.startsWith('by')) names.push(`${source}.${name}`)
      return names.sort()
    }

    it('creates and drops a trigger on each actual table, as the error for raw DDL advises', async () => {
      const { db, sources } = await start()
      await expect(createTrigger.execute(db)).rejects.toThrow('route({ everyShard: true })')
      const plan = await preview(createTrigger.compile(db.withPlugin(route({ everyShard: true }))))
      expect([plan.route, plan.statements.length]).toEqual(['ddl', 4])

      await onEveryShard(db, createTrigger)
      expect(await namesIn(sources)).toEqual(ALL('by_hand'))
      await onEveryShard(db, sql`drop trigger ${sql.id('by_hand')} ${isPostgres ? sql`on ${orders}` : sql``}`)
      expect(await namesIn(sources)).toEqual([])
    })

    it('resumes an index that has failed on the last shard, outside a transaction where it must', async () => {
      const { db, sources } = await start()
      const modifiers = sql.raw(isPostgres ? 'concurrently if not exists' : '')
      const create = sql`create unique index ${modifiers} ${sql.id('by_ref')} on ${orders} (id, ${sql.id('ref')})`
      await runSql(made, sources.ds1, 'insert into orders_1 values (1, 1), (1, 1)')
      expect((await failure(() => onEveryShard(db, create))).code).toBe('DAL_DDL_INCOMPLETE')

      await db.deleteFrom('orders').execute()
      await onEveryShard(db, create)
      expect(await namesIn(sources)).toEqual(ALL('by_ref'))
      await onEveryShard(
        db,
        sql`drop index ${concurrently} ${sql.id('by_ref')} ${isMySql ? sql`on ${orders}` : sql``}`,
      )
      expect(await namesIn(sources)).toEqual([])
    })

    it('skips raw DDL in the rerun of a migration, unless its table was created again', async () => {
      const { db, sources } = await start()
      const up = async (on) => {
        await createOrders(on)
        await onEveryShard(on, createTrigger)
        await onEveryShard(on, sql`create view one as select 1 as n`)
        throw new Error('at the end')
      }
      const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ a: { up } }) } })

      for (const isDropped of [true, false, true]) {
        if (isDropped) await db.schema.dropTable('orders').execute()
        expect((await migrator.migrateToLatest()).error.message).toBe('at the end')
        expect(await namesIn(sources)).toEqual(ALL('by_hand'))
      }
    })

    it('runs a statement without a table in each source, and leaves shards that a rebalance extends equally', async () => {
      const { db, options, sources } = await start()
      await onEveryShard(db, sql`create view tag_ids as select id from tags`)
      await onEveryShard(db, createTrigger)
      expect(await rowsOf(made, sources.ds1, 'select * from tag_ids')).toEqual([])

      const grown = { ...options, sources: { ...sources, ds2: await made.url() } }
      await rebalance(grown)
      expect(await report(made, grown, 'verify', '--strict')).toMatchObject({ exitCode: 0, differences: [] })
    })

    it('refuses what could not reach every shard, before it changes one', async () => {
      const { db, sources } = await start()
      const typedName = isMySql
        ? sql`create trigger by_hand before update on ${orders} for each row ${sql.raw(triggerBody)}`
        : sql`create index if not exists by_ref on ${orders} (ref)`
      const hinted = db.withPlugin(route({ everyShard: true }))
      for (const [run, message] of [
        [() => typedName.execute(hinted), 'write it with sql.id()'],
        [() => sql`create index by_ref on orders (ref)`.execute(hinted), "sql.table('orders')"],
        [
          () =>
            sql`alter table ${sql.table('tags')} add foreign key (id) references ${orders} (id)`.execute(
              hinted,
            ),
          'not stored with',
        ],
        [() => sql`alter table ${orders} add n integer default ${1}`.execute(hinted), 'sql.lit()'],
        [() => sql`delete from ${orders}`.execute(hinted), 'only for executing raw SQL'],
        [() => hinted.selectFrom('orders').selectAll().execute(), 'only for executing raw SQL'],
        [() => createTrigger.execute(hinted.withPlugin(route({ key: 1 }))), 'together with key'],
        [
          () => db.transaction().execute((trx) => onEveryShard(trx, createTrigger)),
          'outside the transaction',
        ],
      ])
        await expect(run()).rejects.toThrow(message)
      expect(await namesIn(sources)).toEqual([])
    })

    it('dropIndex finds the indexes that were created outside the journal', async () => {
      const { db, sources } = await start(1)
      for (const url of Object.values(sources))
        await runSql(
          made,
          url,
          'create index by_ref on orders_0 (ref)',
          'create index by_id_0 on orders_0 (id)',
          'create index by_tag on tags (id)',
        )

      for (const [name, table] of Object.entries({ by_ref: 'orders', by_id: 'orders', by_tag: 'tags' }))
        await (isMySql ? db.schema.dropIndex(name).on(table) : db.schema.dropIndex(name)).execute()
      expect(await namesIn(sources)).toEqual([])
    })

    // MySQL needs the table in each `drop index`.
    if (!isMySql)
      it('dropIndex drops an index that only one source has, and is skipped in the rerun of its migration', async () => {
        const { db, sources } = await start(1)
        await runSql(made, sources.ds0, 'create index by_first on orders_0 (ref)')
        await runSql(made, sources.ds1, 'create index by_second on orders_0 (ref)')
        await db.schema.createIndex('by_all').on('orders').column('id').execute()
        const up = async ({ schema }) => {
          await schema.dropIndex('by_first').execute()
          await schema.dropIndex('by_second').ifExists().execute()
          await schema.dropIndex('by_all').execute()
          throw new Error('at the end')
        }

        const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ a: { up } }) } })
        for (const _ of [1, 2]) expect((await migrator.migrateToLatest()).error.message).toBe('at the end')
        expect(await namesIn(sources)).toEqual([])
      })

    it('verify names different schemas and broadcast copies, and fails for them with --strict', async () => {
      const { db, options, sources } = await start()
      await db.insertInto('tags').values({ id: 1 }).execute()
      await runSql(made, sources.ds0, 'create index by_ref on orders_1 (ref)')
      await runSql(
        made,
        sources.ds1,
        'alter table orders_0 add extra integer',
        `create trigger by_hand before update on orders_1 for each row ${triggerBody}`,
        'update tags set id = 2',
      )

      const differences = matching(
        /only ds0.orders_1 has .*\(.?ref.?\)/,
        /only ds1.orders_0 has .*extra/,
        /only ds1.orders_1 has the trigger by_hand/,
        /copies of the broadcast table tags differ: ds0 has 1 rows/,
      )
      expect(await report(made, options, 'verify')).toMatchObject({ exitCode: 0, differences })
      expect(await report(made, options, 'verify', '--strict')).toMatchObject({
        exitCode: 1,
        stderr: expect.stringContaining('CLI_SHARDS_DIFFER'),
      })
    })

    it('explain says that the route depends on the order of the sources', async () => {
      const { options } = await start()
      const { stderr } = await report(made, options, 'explain', `db.selectFrom('orders').select('id')`)
      expect(stderr).toContain('depends on the order of sources (ds0, ds1)')
    })
  })
}
