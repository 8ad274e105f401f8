import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import Database from 'libsql'
import { describe, expect, it } from 'vitest'
import { databases, failure } from '../dal/databases.ts'
import { FIXTURES } from './fixture-directory.ts'
import { migrate, migrateHalf, TABLES } from './shard-journal.js'

describe('the journal of schema changes', () => {
  const made = databases('sqlite')
  const open = async (version) => {
    const sources = await made.sources()
    for (const [name, url] of version ? Object.entries(sources) : []) {
      const file = new Database(url.slice('sqlite:'.length))
      file.exec(readFileSync(join(FIXTURES, `shard-journal/${version}-${name}.sql`), 'utf8'))
      file.close()
    }
    return [
      made.sharded({ sources, tables: TABLES }),
      ...Object.values(sources).map((url) => made.plain(url)),
    ]
  }
  const entriesOf = async (db) =>
    (await db.selectFrom('fenbu_ddl').selectAll().orderBy('seq').execute()).map(({ state, entry }) => [
      state,
      JSON.parse(entry).version,
    ])

  it.each([1, 2])('resumes an incomplete migration from entries of version %i', async (version) => {
    const [db, ...sources] = await open(version)
    expect((await migrate(db, 'sqlite')).error).toBeUndefined()
    const [first, second] = await Promise.all(
      sources.map((each) =>
        each.selectFrom('sqlite_schema').select('sql').where('name', '=', 'notes_0').execute(),
      ),
    )
    expect([second, first.length]).toEqual([first, 1])
  })

  it('writes version 2, and refuses a later version', async () => {
    const [db, first, second] = await open()
    await migrateHalf(db, second, 'sqlite')
    expect(await entriesOf(first)).toEqual([
      ['applied', 2],
      ['started', 2],
    ])
    await first.updateTable('fenbu_ddl').set({ entry: '{"version":3}' }).execute()
    expect(await failure(db.schema.dropTable('orders'))).toMatchObject({ code: 'DAL_LAYOUT_MISMATCH' })
  })
})
