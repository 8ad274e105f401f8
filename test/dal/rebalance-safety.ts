// The fence of a rebalance, its abort, and schemas that need more than an insert for each row.
import { sql } from 'kysely'
import { describe, expect, it } from 'vitest'
import { abortRebalance, rebalance } from '../../src/dal/internal.ts'
import { databases, failure } from './databases.ts'
import { contentsOf, runSql, twoFullSources } from './rebalance.ts'
import { count } from './sharding.ts'

/** Runs a rebalance until a phase begins. */
export async function interrupt(options, at) {
  const onProgress = ({ phase }) => {
    if (phase === at) throw new Error('interrupted')
  }
  await expect(rebalance(options, { onProgress })).rejects.toThrow('interrupted')
}

export const tablesIn = async (db) =>
  (await db.introspection.getTables()).map(({ name }) => name).filter((name) => !name.startsWith('fenbu_'))

export function rebalanceSafety(engine) {
  describe(`the safety of a rebalance on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const raw = (url, ...statements) => runSql(made, url, ...statements)

    it('waits for an open transaction, or names it and returns to the old layout', async () => {
      const { db, before, after } = await twoFullSources(made, 30)
      const job = await db.startTransaction().execute()
      await job.updateTable('orders').set({ note: 'late' }).execute()
      const lockTimeoutMs = engine === 'sqlite' ? 50 : undefined
      expect((await failure(() => rebalance({ ...after, lockTimeoutMs }, { timeoutMs: 0 }))).message).toMatch(
        /ds0 (has 1 open transactions: (pid|connection) \d+|is locked).*old layout is in use again/,
      )
      expect(await count(made.sharded(before), 'orders')).toBe(30)

      let committed: Promise<void> | undefined
      await rebalance({ ...after, lockTimeoutMs }, { onWait: () => (committed ??= job.commit().execute()) })
      await committed
      expect((await contentsOf(made.sharded(after))).map(({ note }) => note)).toEqual(Array(30).fill('late'))
    })

    it('makes the old tables refuse writes until it is aborted, which leaves no copy', async () => {
      const { db, before, after, contents } = await twoFullSources(made, 30)
      const direct = made.plain(before.sources.ds1)
      const writes = [
        direct.insertInto('regions').values({ id: 2 }),
        direct.updateTable('orders_0').set({ note: 'lost' }),
        direct.deleteFrom('items_1'),
      ]
      await db.connection().execute(async (pinned) => {
        await sql`select 1`.execute(pinned)
        await interrupt(after, 'verify')
        expect((await failure(() => sql`select 1`.execute(pinned))).code).toBe('DAL_REBALANCING')
      })
      for (const write of writes) expect((await failure(write)).message).toMatch(/is being rebalanced/)

      expect(await abortRebalance(after)).toEqual({ hasChanged: true, skippedSources: [] })
      expect(await contentsOf(made.sharded(before))).toEqual(contents)
      expect(await tablesIn(made.plain(after.sources.ds2))).toEqual([])
      for (const write of writes) await write.execute()
      expect((await abortRebalance(after)).hasChanged).toBe(false)
    })

    it('aborts without the new source, later discards the copies there, and refuses to abort the cleanup', async () => {
      const { before, after } = await twoFullSources(made, 30)
      await interrupt(after, 'verify')
      expect(await abortRebalance(before)).toEqual({ hasChanged: true, skippedSources: ['ds2'] })
      const db = made.sharded(before)
      await db.updateTable('orders').set({ note: 'newer' }).execute()
      const contents = await contentsOf(db)
      await interrupt(after, 'clean')
      expect((await failure(() => abortRebalance(after))).message).toMatch(/cannot be aborted/)
      await rebalance(after)
      expect(await contentsOf(made.sharded(after))).toEqual(contents)
    })

    it('moves cycles of foreign keys, renamed columns, counters and raw indexes to tables with other suffixes', async () => {
      const { ds2, ...sources } = await made.sources(3)
      const optionsOf = (more) => ({
        sources: { ...sources, ...more },
        tables: {
          kinds: 'broadcast',
          teams: {
            key: 'at',
            interval: { unit: 'month', from: '2026-01-01', to: more ? '2026-06-01' : '2026-05-01' },
          },
          users: { key: 'at', boundTo: 'teams' },
        },
        crossSourceWrites: 'best-effort',
      })
      const db = made.sharded(optionsOf(undefined))
      await db.schema
        .createTable('kinds')
        .addColumn('code', engine === 'postgres' ? 'serial' : 'integer', (column) =>
          engine === 'postgres' ? column.primaryKey() : column.primaryKey().autoIncrement(),
        )
        .addColumn('parent', 'integer')
        .addForeignKeyConstraint('kinds_parent', ['parent'], 'kinds', ['code'])
        .execute()
      const create = (table) =>
        db.schema
          .createTable(table)
          .addColumn('at', 'date', (column) => column.notNull())
          .addColumn('id', 'integer', (column) => column.notNull())
          .addColumn('other', 'integer')
          .addColumn('kind', 'integer')
          .addPrimaryKeyConstraint(`${table}_key`, ['at', 'id'])
          .addForeignKeyConstraint(`${table}_kind`, ['kind'], 'kinds', ['code'])
      const link = (builder, from, to) =>
        builder.addForeignKeyConstraint(`${from}_other`, ['at', 'other'], to, ['at', 'id'])
      // SQLite cannot add a foreign key later, but accepts one to a table that does not exist yet.
      await (engine === 'sqlite' ? link(create('teams'), 'teams', 'users') : create('teams')).execute()
      await link(create('users'), 'users', 'teams').execute()
      if (engine !== 'sqlite') await link(db.schema.alterTable('teams'), 'teams', 'users').execute()
      await db.schema.alterTable('kinds').renameColumn('code', 'id').execute()
      for (const url of Object.values(sources))
        await raw(
          url,
          'insert into kinds (parent) values (null), (null), (null)',
          'update kinds set parent = 2 where id = 1',
          'delete from kinds where id = 3',
        )
      await raw(sources.ds0, 'create unique index by_hand on kinds (parent)')
      const rows = [1, 2, 3, 4].map((month) => ({
        at: new Date(`2026-0${month}-15Z`),
        id: 1,
        other: 1,
        kind: 1,
      }))
      await db
        .insertInto('teams')
        .values(rows.map((row) => ({ ...row, other: null })))
        .execute()
      await db.insertInto('users').values(rows).execute()
      await db.updateTable('teams').set({ other: 1 }).execute()

      await rebalance(optionsOf({ ds2 }))
      const grown = made.sharded(optionsOf({ ds2 }))
      for (const table of ['teams', 'users']) {
        expect(await grown.selectFrom(table).selectAll().orderBy('at').execute()).toEqual(rows)
        const orphan = grown.insertInto(table).values({ at: new Date('2026-05-15Z'), id: 1, other: 7 })
        expect((await failure(orphan)).code).toBe('DAL_FOREIGN_KEY_VIOLATION')
      }
      const third = made.plain(ds2)
      await third.insertInto('kinds').values({ parent: 1 }).execute()
      expect(await third.selectFrom('kinds').select('id').where('parent', '=', 1).execute()).toEqual([
        { id: 4 },
      ])
      expect((await failure(third.insertInto('kinds').values({ parent: 2 }))).code).toBe(
        'DAL_UNIQUE_VIOLATION',
      )
    })

    it('refuses, in the dry run and under the fence, what it cannot move exactly', async () => {
      const { before, after, contents } = await twoFullSources(made, 30)
      const { ds1, ds2 } = after.sources
      const trigger = {
        postgres: 'execute function suppress_redundant_updates_trigger()',
        sqlite: 'begin select 1; end',
      }
      const cases = [
        [
          ds1,
          'alter table orders_1 add extra integer',
          'alter table orders_1 drop extra',
          /ds1.orders_1 has the columns/,
        ],
        [
          ds1,
          `create trigger audit after delete on items_0 for each row ${trigger[engine] ?? 'do 1'}`,
          `drop trigger audit${engine === 'postgres' ? ' on items_0' : ''}`,
          /delete trigger audit on ds1.items_0/,
        ],
        [
          ds1,
          'create table notes (a bigint, b bigint, foreign key (a, b) references orders_0 (user_id, id) on delete cascade)',
          'drop table notes',
          /foreign key from ds1.notes to orders_0/,
        ],
        [
          ds2,
          'create table regions as select 1 as id',
          'drop table regions',
          /ds2.regions .* exists and has rows/,
        ],
      ]
      for (const [url, change, undo, message] of cases) {
        await raw(url, change)
        expect((await failure(() => rebalance(after, { dryRun: true }))).message).toMatch(message)
        await raw(url, undo)
      }
      const [url, change, , message] = cases[1]
      await interrupt(after, 'copy')
      await raw(url, change)
      expect((await failure(() => rebalance(after))).message).toMatch(message)
      expect(await contentsOf(made.sharded(before))).toEqual(contents)
    })
  })
}
