// Schema changes of shards while other processes run, which further Kysely instances simulate.
import { EventEmitter, once } from 'node:events'
import { Migrator, sql } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { route } from '../../src/dal/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { databases, failure } from './databases.ts'
import { KEYS } from './sharding.ts'

export function schemaChanges(engine) {
  describe(`schema changes on ${engine}`, () => {
    const made = databases(engine)
    const isMysql = engine === 'mysql' || engine === 'mariadb'
    const tables = { lines: { key: 'user_id', tablesPerSource: 2 }, plans: 'broadcast' }
    /** Closes the pools after each test, because together they would exceed the server's limit on connections. */
    const forTest = (db) => {
      onTestFinished(() => db.destroy())
      return db
    }
    const fresh = async (count = 2) => {
      const sources = await made.sources(count)
      const open = (options = {}) =>
        forTest(made.sharded({ sources, tables, crossSourceWrites: 'best-effort', poolSize: 2, ...options }))
      return { open, db: open(), direct: Object.values(sources).map((url) => forTest(made.plain(url))) }
    }
    const create = (db, name = 'lines') => db.schema.createTable(name).addColumn('user_id', 'integer')
    const alter = (db, name = 'lines') => db.schema.alterTable(name)
    const migrate = (db, steps, fails = false) => {
      const up = async (on) => {
        for (const step of steps) await step(on).execute()
        if (fails) throw new Error('the last step')
      }
      const provider = { getMigrations: async () => ({ only: { up } }) }
      return new Migrator({ db, provider }).migrateToLatest().then(({ error }) => error)
    }

    it('instances that start together all create their tables, and a restart adds no entry', async () => {
      const { open, direct } = await fresh()
      const instances = [open(), open({ lockTimeoutMs: 5_000 }), open()]
      const start = async (db) => {
        for (const name of ['lines', 'plans', 'local']) await create(db, name).ifNotExists().execute()
      }
      const entries = () => direct[0].selectFrom('fenbu_ddl').select('state').execute()
      await Promise.all(instances.map(start))
      const first = await entries()
      await Promise.all(instances.map(start))
      expect(await entries()).toEqual(first)
      await direct[1].schema.dropTable('lines_1').execute()
      await start(instances[0])
      expect(await instances[1].selectFrom('lines').selectAll().execute()).toEqual([])
      await Promise.all([1, 2].map(() => create(direct[0], 'single').ifNotExists().execute()))
    })

    // The gate runs this case on SQLite only.
    const variants = engine === 'sqlite' ? [engine] : repeatsInDeepRun(engine)
    it.each(variants)(
      'a rerun of a migration applies the changes that were undone, and only those',
      async () => {
        const { db, direct } = await fresh()
        const steps = [
          create,
          (on) => alter(on).addColumn('draft', 'integer'),
          (on) => alter(on).renameColumn('draft', 'qty'),
          (on) => on.schema.createIndex('lines_user').on('lines').column('user_id'),
          (on) => create(on, 'local'),
        ]
        const undoings = [
          () => alter(db).dropColumn('qty'),
          () => db.schema.dropTable('lines'),
          () => direct[1].schema.dropTable('lines_0'),
          () => db.schema.dropTable('local'),
        ]
        expect(await migrate(db, steps, true)).toMatchObject({ message: 'the last step' })
        for (const undo of undoings) {
          await undo().execute()
          expect(await migrate(db, steps, true)).toMatchObject({ message: 'the last step' })
          await db
            .insertInto('lines')
            .values(KEYS.map((user_id) => ({ user_id, qty: 1 })))
            .execute()
          await db.insertInto('local').values({ user_id: 1 }).execute()
        }
        expect(await migrate(db, steps)).toBeUndefined()
        expect(await db.selectFrom('lines').selectAll().execute()).toHaveLength(4 + 4 + 3)
      },
    )

    describe('a migration that changes data', () => {
      const scale = (on) => on.updateTable('lines').set((eb) => ({ price: eb('price', '*', 100) }))
      const confirm = (db) => sql`delete from fenbu_step where step = 'migration/data'`.execute(db)
      const pricesIn = (db) => db.selectFrom('lines').select('price').distinct().execute()
      const step = (execute) => (on) => ({ execute: () => execute(on) })
      const priced = async (db) => {
        await create(db).addColumn('price', 'integer').execute()
        await db
          .insertInto('lines')
          .values(KEYS.map((user_id) => ({ user_id, price: 5 })))
          .execute()
        return db
      }
      const inTransaction = step((on) =>
        on.transaction().execute(async (trx) => {
          await pricesIn(trx)
          await scale(trx).execute()
        }),
      )
      const inRawSql = step(async (on) => {
        for (const key of KEYS)
          await sql`update ${sql.table('lines')} set price = price * 100 where user_id = ${key}`.execute(
            on.withPlugin(route({ key })),
          )
      })

      it.each([
        ['the builder', 2, scale],
        ['raw SQL', 2, inRawSql],
        ['a transaction', 2, inTransaction],
        ['a transaction', 1, inTransaction],
      ])('with %s on %i sources is not repeated until the operator confirms', async (_, count, change) => {
        const { open } = await fresh(count)
        const db = await priced(open())
        const addColumn = (on) => alter(on).addColumn('currency', 'integer')
        expect(await migrate(db, [change], true)).toMatchObject({ message: 'the last step' })
        for (const steps of [[change, addColumn], [addColumn], []])
          expect(await migrate(open(), steps)).toMatchObject({ code: 'DAL_MIGRATION_INTERRUPTED' })
        expect(await pricesIn(db)).toEqual([{ price: 500 }])

        await confirm(db)
        expect(await migrate(db, [addColumn])).toBeUndefined()
      })

      it('does not count the writes of a request that runs beside it', async () => {
        const db = await priced((await fresh()).db)
        const events = new EventEmitter()
        const request = once(events, 'started').then(() => scale(db).execute())
        const wait = step(() => {
          events.emit('started')
          return request
        })
        expect(await migrate(db, [wait], true)).toMatchObject({ message: 'the last step' })
        expect(await migrate(db, [])).toBeUndefined()
      })

      it.each([
        ['raw SQL', step((on) => sql`create table scaled as select 5 * 100 as price`.execute(on))],
        [
          'the builder',
          (on) => on.schema.createTable('scaled').as(on.selectNoFrom(sql.lit(500).as('price'))),
        ],
      ])('is not repeated if it has filled a new table with %s', async (_, fill) => {
        const { db } = await fresh()
        expect(await migrate(db, [fill], true)).toMatchObject({ message: 'the last step' })
        expect(await migrate(db, [fill])).toMatchObject({ code: 'DAL_MIGRATION_INTERRUPTED' })
      })

      it('needs no confirmation for reads, for a write that failed, or for an earlier migration that succeeded', async () => {
        const db = await priced((await fresh()).db)
        const read = async (on) => {
          await on.introspection.getTables()
          await pricesIn(on)
          await sql`select count(*) from kysely_migration`.execute(on)
          await sql`create table if not exists scratch (id integer)`.execute(on)
          await on.updateTable('lines').set({ missing: 1 }).execute()
        }
        const run = (up) => {
          const migrations = { a: { up: (on) => scale(on).execute() }, b: { up } }
          return new Migrator({ db, provider: { getMigrations: async () => migrations } }).migrateToLatest()
        }
        expect((await run(read)).error.message).toContain('missing')
        expect((await run((on) => scale(on).execute())).error).toBeUndefined()
        expect(await pricesIn(db)).toEqual([{ price: 50_000 }])
      })
    })

    if (isMysql) {
      const retype = (db, type) => alter(db).modifyColumn('user_id', type)
      const insert = (db, user_id) => db.insertInto('lines').ignore().values({ user_id })
      const WIDE = [40_000, 40_001, 40_002, 40_003, 40_004, 40_005]

      it('takes a wider key only once every shard holds it', async () => {
        const { db, open, direct } = await fresh()
        await db.schema.createTable('lines').addColumn('user_id', 'smallint').execute()
        await insert(db, 1).execute()

        // The change fails at this table, and stays incomplete.
        const widen = retype(open(), 'integer').addColumn('extra', 'integer')
        await alter(direct[1], 'lines_0').addColumn('extra', 'integer').execute()
        expect((await failure(widen)).code).toBe('DAL_DDL_INCOMPLETE')
        for (const key of WIDE) expect((await failure(insert(db, key))).code).toBe('DAL_KEY_INVALID')

        await alter(direct[1], 'lines_0').dropColumn('extra').execute()
        await widen.execute()
        for (const user_id of WIDE) {
          await insert(db, user_id).execute()
          const found = db.selectFrom('lines').select('user_id').where('user_id', '=', user_id)
          expect(await found.execute()).toEqual([{ user_id }])
        }
      })

      it('narrows the key only of an empty table', async () => {
        const { db } = await fresh()
        await create(db).execute()
        await retype(db, sql`mediumint`).execute()
        await insert(db, 1).execute()
        expect((await failure(retype(db, 'smallint'))).code).toBe('DAL_KEY_UPDATE')
      })
    }

    it('a rerun applies a change to the shard that was repaired by hand after refusing it', async () => {
      const { db, direct } = await fresh()
      await create(db).execute()
      await alter(direct[1], 'lines_1').addColumn('qty', 'text').execute()
      const add = alter(db).addColumn('qty', 'integer')
      expect(await failure(add)).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
      await alter(direct[1], 'lines_1').dropColumn('qty').execute()
      await add.execute()
      expect(await db.selectFrom('lines').select('qty').execute()).toEqual([])
    })

    it('a rerun does not drop the table that has replaced a dropped one', async () => {
      const { db } = await fresh()
      await create(db, 'local').execute()
      const steps = [
        (on) => create(on, 'next'),
        (on) => on.schema.dropTable('local'),
        (on) => alter(on, 'next').renameTo('local'),
      ]
      await migrate(db, steps, true)
      await db.insertInto('local').values({ user_id: 1 }).execute()
      expect(await migrate(db, steps)).toBeUndefined()
      expect(await db.selectFrom('local').selectAll().execute()).toEqual([{ user_id: 1 }])
    })

    it('a migration that has lost the statement which undid a change is not recorded without that change', async () => {
      const { db } = await fresh()
      await migrate(db, [create, (on) => on.schema.dropTable('lines')], true)
      expect(await migrate(db, [create])).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
      expect(await migrate(db, [create])).toBeUndefined()
      expect(await db.selectFrom('lines').selectAll().execute()).toEqual([])
    })

    it('a rerun checks the entries of release cb9c403, which have no snapshot', async () => {
      const { db, direct } = await fresh()
      const steps = [
        (on) => create(on).addPrimaryKeyConstraint('lines_key', ['user_id']),
        (on) => alter(on).addColumn('draft', 'integer'),
        (on) => alter(on).renameColumn('draft', 'qty'),
        (on) => create(on, 'plans'),
      ]
      await migrate(db, steps, true)
      for (const { seq, entry } of await direct[0].selectFrom('fenbu_ddl').selectAll().execute()) {
        const released = JSON.stringify({ ...JSON.parse(entry), after: undefined })
        await direct[0].updateTable('fenbu_ddl').set({ entry: released }).where('seq', '=', seq).execute()
      }
      await db.schema.dropTable('plans').execute()
      expect(await migrate(db, steps)).toBeUndefined()
      expect(await db.selectFrom('plans').selectAll().execute()).toEqual([])
      expect(await db.insertInto('lines').values({ user_id: 1 }).returningAll().execute()).toEqual([
        { user_id: 1, qty: null },
      ])
    })

    describe('while a change has reached only some shards', () => {
      const ROWS = KEYS.toSorted().map((user_id) => ({ user_id, cents: 100 * user_id, tax: user_id }))
      const filled = async () => {
        const made = await fresh()
        await create(made.db)
          .addPrimaryKeyConstraint('lines_key', ['user_id'])
          .addColumn('old', 'integer')
          .addColumn('cents', 'integer')
          .addColumn('tax', 'integer')
          .execute()
        await made.db
          .insertInto('lines')
          .values(ROWS.map((row) => ({ ...row, old: 7 })))
          .execute()
        const all = made.db.selectFrom('lines').selectAll().orderBy('user_id')
        for (let times = 0; times < 3; times++) await all.execute()
        return { ...made, all }
      }
      const streamed = async (query) => {
        const rows = []
        for await (const row of query.stream(1)) rows.push(row)
        return rows
      }
      const expectRefusal = async (query) => {
        for (const read of [query, () => streamed(query)])
          expect(await failure(read)).toMatchObject({ code: 'DAL_SCHEMA_CHANGING', outcome: 'not-executed' })
      }

      it.each([0, 1])('rows keep their values if source %i has dropped a column', async (source) => {
        const { db, direct, all } = await filled()
        await alter(direct[source], 'lines_0').dropColumn('old').execute()
        await expectRefusal(all)
        await alter(direct[source], 'lines_1').dropColumn('old').execute()
        expect([await streamed(all), await all.execute()]).toEqual([ROWS, ROWS])
        const deleted = await db.deleteFrom('lines').returningAll().execute()
        expect(deleted.toSorted((a, b) => a.user_id - b.user_id)).toEqual(ROWS)
      })

      it('columns that differ in name or position are refused, and the others can be read', async () => {
        const { db, direct, all } = await filled()
        for (const table of ['lines_0', 'lines_1']) {
          await alter(direct[0], table).dropColumn('old').execute()
          await alter(direct[0], table).addColumn('added', 'integer').execute()
          await expectRefusal(all)
        }
        expect((await failure(db.deleteFrom('lines').returningAll())).code).toBe('DAL_SCHEMA_CHANGING')
        expect(await all.clearSelect().select(['user_id', 'cents', 'tax']).execute()).toEqual(ROWS)
      })

      it('reads beside running changes give right values or a typed error', async () => {
        const { db, open, all } = await filled()
        const deploy = open()
        let isChanging = true
        const read = async (query, expected) => {
          while (isChanging) {
            const rows = await query().catch(
              (error) => void expect(error).toMatchObject({ code: 'DAL_SCHEMA_CHANGING' }),
            )
            if (rows) expect(rows).toMatchObject(expected)
          }
        }
        const change = async () => {
          await alter(deploy).dropColumn('old').execute()
          await alter(deploy).addColumn('draft', 'boolean').execute()
          await alter(deploy).renameColumn('draft', 'final').execute()
          await alter(deploy).dropColumn('final').execute()
        }
        const lookup = db.selectFrom('lines').selectAll().where('user_id', '=', 7)
        await Promise.all([
          change().finally(() => (isChanging = false)),
          read(() => all.execute(), ROWS),
          read(() => streamed(all), ROWS),
          read(() => lookup.execute(), ROWS.slice(-1)),
        ])
        expect(await all.execute()).toEqual(ROWS)
      })

      it('a column whose types differ is refused', async () => {
        const { direct, all } = await filled()
        for (const table of ['lines_0', 'lines_1']) {
          await alter(direct[1], table).dropColumn('tax').execute()
          await alter(direct[1], table).addColumn('tax', 'boolean').execute()
        }
        await expectRefusal(all)
      })
    })

    it('sorts by a column that has just become text', async () => {
      const { db, direct } = await fresh()
      await create(db).addColumn('rank', 'integer').execute()
      await db
        .insertInto('lines')
        .values(KEYS.map((user_id) => ({ user_id, rank: 1 })))
        .execute()
      const sorted = db.selectFrom('lines').select('rank').orderBy('rank')
      await sorted.execute()
      const type =
        engine === 'postgres'
          ? sql`text collate "C"`
          : engine === 'sqlite'
            ? sql`text collate nocase`
            : 'varchar(5)'
      for (const [at, rank] of ['B', 'D', 'a', 'c'].entries()) {
        const [source, table] = [direct[at >> 1], `lines_${at % 2}`]
        await alter(source, table).dropColumn('rank').execute()
        await alter(source, table).addColumn('rank', type).execute()
        await source.updateTable(table).set({ rank }).execute()
      }
      expect((await sorted.execute()).map(({ rank }) => rank).join('')).toBe(
        engine === 'postgres' ? 'BDac' : 'aBcD',
      )
    })

    it('routes by the key type of a table that another process has created again', async () => {
      const { db, open } = await fresh()
      await create(db).execute()
      const find = (on, key) => on.selectFrom('lines').select('user_id').where('user_id', '=', key).execute()
      for (let times = 0; times < 3; times++) await find(db, '07')
      const deploy = open()
      await deploy.schema.dropTable('lines').execute()
      await deploy.schema
        .createTable('lines')
        .addColumn('user_id', isMysql ? sql`varchar(5) collate utf8mb4_bin` : 'text')
        .execute()
      const keys = ['01', '02', '03', '07']
      await deploy
        .insertInto('lines')
        .values(keys.map((user_id) => ({ user_id })))
        .execute()
      for (const user_id of keys) expect(await find(db, user_id)).toEqual([{ user_id }])
    })

    if (engine === 'postgres')
      it('a prepared statement does not keep the parameter type of a column that another process has changed', async () => {
        const { open } = await fresh()
        const [db, deploy, at] = [open({ poolSize: 1 }), open(), new Date('2026-01-02T03:04:05Z')]
        await create(db).addColumn('at', 'date').execute()
        const query = db.selectFrom('lines').select('user_id').where('user_id', '=', 1).where('at', '=', at)
        for (let times = 0; times < 3; times++) await query.execute()
        await alter(deploy)
          .alterColumn('at', (column) => column.setDataType('timestamp'))
          .execute()
        await deploy.insertInto('lines').values({ user_id: 1, at }).execute()
        expect(await query.execute()).toEqual([{ user_id: 1 }])
      })

    it('generated values cannot make the copies of a broadcast table differ', async () => {
      const { db, open, direct } = await fresh()
      const random =
        { postgres: sql`('p' || random())`, sqlite: sql`('p' || random())` }[engine] ?? sql`('1' + now())`
      const addToken = (on) =>
        alter(on, 'plans').addColumn('token', 'varchar(40)', (column) => column.defaultTo(random))
      const insert = (row) => db.insertInto('plans').values({ user_id: 1, ...row })
      const expectRefusal = async (query) => expect((await failure(query)).code).toBe('DAL_BROADCAST_WRITE')
      await create(db, 'plans').execute()
      await insert().execute()
      await expectRefusal(addToken(db))
      await db.deleteFrom('plans').execute()
      await addToken(open()).execute()
      await expectRefusal(insert())
      await expectRefusal(insert({ token: sql`default` }))
      await expectRefusal(db.updateTable('plans').set({ token: sql`default` }))
      await alter(open(), 'plans').dropColumn('token').execute()
      await insert().execute()
      for (const [at, source] of direct.entries())
        await alter(source, 'plans')
          .addColumn('seats', 'integer', (column) => column.defaultTo(at))
          .execute()
      await db.transaction().execute(async (trx) => {
        await expectRefusal(trx.insertInto('plans').values({ user_id: 2 }))
        await trx.updateTable('plans').set({ seats: 5 }).execute()
      })
      for (const source of direct)
        expect(await source.selectFrom('plans').selectAll().execute()).toEqual([{ user_id: 1, seats: 5 }])
    })

    it('a write to a broadcast table cannot depend on how each copy stores its rows', async () => {
      const { db, direct } = await fresh()
      await create(db, 'plans').addColumn('seats', 'integer').execute()
      for (const [at, source] of direct.entries())
        await source
          .insertInto('plans')
          .values((at ? [3, 2, 1] : [1, 2, 3]).map((user_id) => ({ user_id })))
          .execute()
      const ids = db.selectFrom('plans').select('user_id')
      const remove = (picked) =>
        db.deleteFrom('plans').where('user_id', 'in', db.selectFrom(picked.as('picked')).select('user_id'))
      const update = db.updateTable('plans').set({ seats: 1 })
      const system = { postgres: ['xmin', 'ctid'], sqlite: ['rowid'] }[engine] ?? []
      for (const query of [
        remove(ids.limit(1)),
        remove(ids.offset(2)),
        remove(ids.where('user_id', '>', 0).limit(2)),
        ...system.flatMap((name) => [update.where(name, '=', '1'), update.where(sql.raw(`${name} = '1'`))]),
      ])
        expect((await failure(query)).code).toBe('DAL_BROADCAST_WRITE')

      await remove(ids.orderBy('user_id').limit(1)).execute()
      await remove(ids.where('user_id', '=', 2).limit(1)).execute()
      for (const name of system.slice(-1)) {
        await update.where(name, 'in', db.selectFrom('plans').select(name)).returning(name).execute()
        await update.where(sql.raw(`${name} in (select ${name} from plans)`)).execute()
        await update.where((eb) => eb.exists(ids.limit(1))).execute()
      }
      for (const source of direct)
        expect(await source.selectFrom('plans').select('user_id').execute()).toEqual([{ user_id: 3 }])
    })

    if (engine === 'sqlite')
      it('a write to a broadcast table can name its integer primary key as rowid', async () => {
        const { db, direct } = await fresh()
        await db.schema
          .createTable('plans')
          .addColumn('id', 'integer', (column) => column.primaryKey())
          .execute()
        await db
          .insertInto('plans')
          .values([{ id: 7 }, { id: 8 }])
          .execute()
        await db.deleteFrom('plans').where('rowid', '=', 7).execute()
        for (const source of direct)
          expect(await source.selectFrom('plans').selectAll().execute()).toEqual([{ id: 8 }])
      })

    if (engine !== 'postgres')
      it('refuses NULL for the counter of a broadcast table', async () => {
        const { db } = await fresh()
        await db.schema
          .createTable('plans')
          .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
          .execute()
        expect((await failure(db.insertInto('plans').values({ id: null }))).code).toBe('DAL_BROADCAST_WRITE')
      })

    if (engine !== 'sqlite')
      it('drops constraints by the names that the server would give them on one database', async () => {
        const { db } = await fresh()
        await create(db, 'plans').addPrimaryKeyConstraint('plans_key', ['user_id']).execute()
        await db.schema
          .createTable('lines')
          .addColumn('user_id', 'integer', (column) => column.unique())
          .addColumn('plan', 'integer')
          .execute()
        // A column's `references` is the builder's only foreign key without a name, and MySQL 8 ignores it.
        await alter(db)
          .addColumn('other', 'integer', (column) => column.references('plans.user_id'))
          .execute()
        for (const name of isMysql ? ['lines_ibfk_1', 'user_id'] : ['lines_other_fkey', 'lines_user_id_key'])
          await alter(db).dropConstraint(name).execute()
        await db
          .insertInto('lines')
          .values([...KEYS, ...KEYS].map((user_id) => ({ user_id, other: 9 })))
          .execute()
        expect(await db.selectFrom('lines').select('other').execute()).toHaveLength(8)
      })

    if (engine === 'postgres')
      it('takes a long name that the server has chosen, and refuses one that it has shortened', async () => {
        const { db } = await fresh()
        const [long, longer] = ['a'.repeat(43), 'b'.repeat(60)]
        await db.schema
          .createTable('lines')
          .addColumn('user_id', 'integer')
          .addColumn(long, 'integer', (column) => column.check(sql`${sql.ref(long)} > 0`))
          .addColumn(longer, 'integer', (column) => column.check(sql`${sql.ref(longer)} > 0`))
          .execute()
        await alter(db).dropConstraint(`lines_${long}_check`).execute()
        const insert = db.insertInto('lines').values(KEYS.map((user_id) => ({ user_id, [long]: 0 })))
        await insert.execute()
        const shortened = `lines_${longer.slice(0, 51)}_check`
        for (const statement of [
          alter(db).dropConstraint(shortened).ifExists(),
          insert.onConflict((conflict) => conflict.constraint(shortened).doNothing()),
        ])
          expect(await failure(statement)).toMatchObject({
            code: 'DAL_UNSUPPORTED',
            message: expect.stringContaining('the server has shortened'),
          })
      })

    if (engine === 'postgres')
      it('takes declared and derived constraint names in an upsert, and reports them in errors', async () => {
        const { db } = await fresh()
        await db.schema
          .createTable('lines')
          .addColumn('user_id', 'integer', (column) => column.primaryKey())
          .addColumn('qty', 'integer', (column) => column.check(sql`qty > 0`))
          .addUniqueConstraint('lines_once', ['user_id', 'qty'])
          .execute()
        const insert = (qty) => db.insertInto('lines').values(KEYS.map((user_id) => ({ user_id, qty })))
        const upsert = (name) =>
          insert(1)
            .onConflict((conflict) => conflict.constraint(name).doNothing())
            .returningAll()
            .execute()
        await insert(1).execute()
        await alter(db).renameConstraint('lines_once', 'once').execute()
        for (const name of ['lines_pkey', 'once']) expect(await upsert(name)).toEqual([])
        expect((await failure(insert(2))).cause).toMatchObject({ table: 'lines', constraint: 'lines_pkey' })
        expect(await failure(insert(0))).toMatchObject({ constraint: 'lines_qty_check' })
        for (let times = 0; times < 2; times++)
          await alter(db).dropConstraint('lines_qty_check').ifExists().execute()
        await db.updateTable('lines').set({ qty: 0 }).execute()
      })
  })
}
