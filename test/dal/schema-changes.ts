// Schema changes of shards beside other processes, which other Kysely instances stand for.
import { Migrator, sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { databases, failure } from './databases.ts'
import { KEYS } from './sharding.ts'

export function schemaChanges(engine) {
  describe(`schema changes on ${engine}`, () => {
    const made = databases(engine)
    const isMysql = engine === 'mysql' || engine === 'mariadb'
    const tables = { lines: { key: 'user_id', tablesPerSource: 2 }, plans: 'broadcast' }
    const fresh = async () => {
      const sources = await made.sources()
      const open = (options = {}) =>
        made.sharded({ sources, tables, crossSourceWrites: 'best-effort', poolSize: 2, ...options })
      return { open, db: open(), direct: Object.values(sources).map((url) => made.plain(url)) }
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

    it('a rerun of a migration applies the changes that were undone, and only those', async () => {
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
