import { describe, expect, it } from 'vitest'
import { databases } from '../dal/databases.ts'
import { buildRelease, importFrom, LATEST_RELEASE, releasesSince } from './released-build.js'
import { migrate, migrateHalf, TABLES } from './shard-journal.js'

describe.each(['sqlite', 'postgres', 'mariadb', 'mysql'])('schema changes on %s', (engine) => {
  const made = databases(engine)
  const open = async (release) => {
    const { sharded } = await importFrom(await buildRelease(release), 'fenbu/dal')
    const options = { sources: await made.sources(), tables: TABLES, crossSourceWrites: 'best-effort' }
    return [made.kysely(sharded(options)), made.sharded(options), made.plain(options.sources.ds1)]
  }
  const IDS = [1, 2, 3, 4, 5, 6]
  const token = 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'

  const insertTokens = (db, table) =>
    db
      .insertInto(table)
      .values(IDS.map((id) => ({ id, token })))
      .execute()

  it.each(releasesSince('cb9c403'))(
    'this version completes a migration of %s, and joins its UUIDs with those of a new column',
    async (release) => {
      const [released, current, second] = await open(release)
      expect(await migrateHalf(released, second, engine)).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
      await insertTokens(released, 'orders')

      expect((await migrate(current, engine)).error).toBeUndefined()
      await insertTokens(current, 'notes')
      for (const table of ['orders', 'notes']) {
        await current.schema.alterTable(table).addColumn('copy', 'uuid').execute()
        await current.updateTable(table).set({ copy: token }).where('token', '=', token).execute()
        expect(
          await current.selectFrom(table).select('id').whereRef('copy', '=', 'token').execute(),
        ).toHaveLength(IDS.length)
      }
    },
  )

  it(`${LATEST_RELEASE} completes a migration of this version, and changes the schema beside it`, async () => {
    const [released, current, second] = await open(LATEST_RELEASE)
    expect(await migrateHalf(current, second, engine)).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
    expect((await migrate(released, engine)).error).toBeUndefined()
    await released.schema.alterTable('notes').addColumn('rank', 'integer').execute()
    await released.insertInto('notes').values({ id: 1, rank: 2 }).execute()
    expect(await current.selectFrom('notes').select('rank').execute()).toEqual([{ rank: 2 }])
  })
})
