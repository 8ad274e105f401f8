import { describe, expect, it } from 'vitest'
import { databases } from '../dal/databases.ts'
import { buildRelease, importFrom } from './released-build.js'
import { migrate, migrateHalf, TABLES } from './shard-journal.ts'

describe.each(['sqlite', 'postgres', 'mariadb', 'mysql'])('schema changes beside cb9c403 on %s', (engine) => {
  const made = databases(engine)
  const open = async () => {
    const { sharded } = await importFrom(await buildRelease('cb9c403'), 'fenbu/dal')
    const options = { sources: await made.sources(), tables: TABLES, crossSourceWrites: 'best-effort' }
    return [made.kysely(sharded(options)), made.sharded(options), made.plain(options.sources.ds1)]
  }
  const IDS = [1, 2, 3, 4, 5, 6]
  const token = 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'

  it('this version completes its migration, and joins its UUIDs with those of a new column', async () => {
    const [released, current, second] = await open()
    expect(await migrateHalf(released, second, engine)).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
    expect((await migrate(current, engine)).error).toBeUndefined()
    await released
      .insertInto('notes')
      .values(IDS.map((id) => ({ id, token })))
      .execute()
    await current.schema.alterTable('notes').addColumn('copy', 'uuid').execute()
    await current.updateTable('notes').set({ copy: token }).where('token', '=', token).execute()
    for (const db of [released, current])
      expect(await db.selectFrom('notes').select('id').whereRef('copy', '=', 'token').execute()).toHaveLength(
        IDS.length,
      )
  })

  it('it changes the schema after entries of version 2', async () => {
    const [released, current] = await open()
    expect((await migrate(current, engine)).error).toBeUndefined()
    await released.schema.alterTable('notes').addColumn('rank', 'integer').execute()
    await released.insertInto('notes').values({ id: 1, rank: 2 }).execute()
    expect(await current.selectFrom('notes').select('rank').execute()).toEqual([{ rank: 2 }])
  })
})
