import { sql } from 'kysely'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { preview, route } from '../../src/dal/index.ts'
import { rebalance, verify } from '../../src/dal/internal.ts'
import { TableMove } from '../../src/dal/sharding/resharding/table-move.ts'
import { databases, failure, streamed } from './databases.ts'

const at = (month) => new Date(`2026-0${month}-15Z`)

export function retiredPeriods(engine) {
  describe(`retired periods on ${engine}`, () => {
    const made = databases(engine, { ownMySql: true })
    const create = (db) =>
      db.schema
        .createTable('events')
        .ifNotExists()
        .addColumn('at', 'timestamptz', (column) => column.primaryKey())

    /** January to June in two sources, with a row in each month, after the oldest `count` were renamed. */
    async function retired(count) {
      const { ds2, ...sources } = await made.sources(3)
      const optionsOf = (interval = {}, more = {}) => ({
        sources: { ...sources, ...more },
        tables: {
          events: {
            key: 'at',
            interval: { unit: 'month', from: '2026-01-01', to: '2026-07-01', ...interval },
          },
          notes: { key: 'at', boundTo: 'events' },
        },
        crossSourceWrites: 'best-effort',
      })
      const first = made.sharded(optionsOf())
      await create(first).execute()
      await first
        .insertInto('events')
        .values([1, 2, 3, 4, 5, 6].map((month) => ({ at: at(month) })))
        .execute()

      const plain = Object.values(sources).map((url) => made.plain(url))
      const rename = (month, from, to) =>
        plain[(month - 1) % 2].schema
          .alterTable(`${from}_20260${month}`)
          .renameTo(`${to}_20260${month}`)
          .execute()
      for (let month = 1; month <= count; month++) await rename(month, 'events', 'archive')
      return { db: made.sharded(optionsOf()), optionsOf, ds2, plain, rename }
    }

    it('fails only the statements that need a missing table', async () => {
      const { db, optionsOf, rename } = await retired(3)
      const all = db.selectFrom('events').selectAll().orderBy('at')
      await db
        .insertInto('events')
        .values({ at: new Date('2026-06-20Z') })
        .execute()
      expect(await all.where('at', '>=', at(4)).execute()).toHaveLength(4)
      expect(await all.where('at', '=', at(9)).execute()).toEqual([])
      for (const query of [
        all,
        all.where('at', '>=', '2026-05-01 00:00'),
        all.where('at', '=', at(1)),
        () => streamed(all),
        db.deleteFrom('events'),
      ])
        expect(await failure(query)).toMatchObject({
          code: 'DAL_TABLE_MISSING',
          message: expect.stringMatching(/needs events_20260[123].*pass it as a Date/),
        })
      expect(
        (await db.introspection.getTables()).filter(({ name }) => name.startsWith('events')),
      ).toMatchObject([{ name: 'events' }])

      const differences = []
      expect(await verify(optionsOf(), undefined, (each) => differences.push(each))).toMatchObject([
        { rows: 4, misplacedRows: 0 },
      ])
      expect(differences).toEqual([])
      await rename(5, 'events', 'archive')
      await expect(verify(optionsOf())).rejects.toThrow('ds0.events_202605 does not exist')
      await expect(rebalance(optionsOf({ to: '2026-08-01' }))).rejects.toThrow(
        'ds0.events_202605 does not exist',
      )
      expect((await failure(all.where('at', '=', at(5)))).code).toMatch(/^(?:42P01|ER_NO_SUCH_TABLE)$/)
    })

    it('creates no retired period again, but all missing periods of a new table', async () => {
      const { db, plain } = await retired(3)
      await create(db).execute()
      await create(db).addColumn('kind', 'integer').execute()
      expect(await failure(db.selectFrom('events').selectAll().where('at', '=', at(1)))).toMatchObject({
        code: 'DAL_TABLE_MISSING',
      })

      await plain[1].schema.createTable('notes_202604').addColumn('at', 'timestamp').execute()
      await db.schema.createTable('notes').ifNotExists().addColumn('at', 'timestamp').execute()
      expect(await db.selectFrom('notes').selectAll().execute()).toEqual([])
    })

    it('changes the schema of the remaining periods', async () => {
      const { db, rename } = await retired(3)
      const add = db.schema.alterTable('events').addColumn('kind', 'integer')
      expect((await preview(add)).statements).toHaveLength(3)
      await failure(db.schema.alterTable('events').dropColumn('absent'))

      // A table that is missing after an existing one is not retired, and gets the change when it is back.
      await rename(5, 'events', 'archive')
      expect(await failure(add)).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
      await rename(5, 'archive', 'events')
      await add.execute()
      await sql`alter table ${sql.table('events')} add size integer`.execute(
        db.withPlugin(route({ everyShard: true })),
      )
      expect(
        await db.selectFrom('events').selectAll().where('at', '>=', at(4)).orderBy('at').execute(),
      ).toEqual([4, 5, 6].map((month) => ({ at: at(month), kind: null, size: null })))

      await db.schema
        .createTable('notes')
        .addColumn('at', 'timestamptz')
        .addForeignKeyConstraint('of_event', ['at'], 'events', ['at'])
        .execute()
      for (const table of ['notes', 'events']) await db.schema.dropTable(table).execute()
      expect((await db.introspection.getTables()).map(({ name }) => name)).not.toContain('events')
    })

    it('rebalances without them, and drops no table that has returned meanwhile', async () => {
      const { optionsOf, ds2, plain, rename } = await retired(3)
      const later = await rebalance(optionsOf({ from: '2026-03-01', to: '2026-08-01' }), { dryRun: true })
      expect(later.tables[0]).toEqual({ name: 'events', rows: 0, newShards: ['ds0.events_202607'] })

      // With a third source, March leaves ds0. Its table returns after the plan was made.
      const wider = optionsOf({}, { ds2 })
      const { clean } = TableMove.prototype
      const spy = vi.spyOn(TableMove.prototype, 'clean').mockImplementationOnce(async function (...args) {
        await rename(3, 'archive', 'events')
        return clean.apply(this, args)
      })
      onTestFinished(() => spy.mockRestore())
      for (const _run of ['first', 'resumed']) {
        await expect(rebalance(wider)).rejects.toThrow(
          'ds0.events_202603 has rows that the rebalance has not copied',
        )
        expect(await plain[0].selectFrom('events_202603').selectAll().execute()).toHaveLength(1)
      }

      await rename(3, 'events', 'archive')
      await rebalance(wider)
      expect(await verify(wider)).toMatchObject([{ rows: 3, misplacedRows: 0 }])
      expect((await made.plain(ds2).introspection.getTables()).map(({ name }) => name)).not.toContain(
        'events_202603',
      )
    })
  })
}
