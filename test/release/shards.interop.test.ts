import { Migrator } from 'kysely'
import { describe, expect, it } from 'vitest'
import { abortRebalance, extend, rebalance, unguard, verify } from '../../src/dal/internal.ts'
import { databases, failure } from '../dal/databases.ts'
import { tablesIn } from '../dal/rebalance-safety.ts'
import { restore } from './engine-dump.js'
import { recorded, releasesWith } from './fixture-directory.ts'
import { accountsIn, eventsUntil, IDS, insertUuids, migrate, TABLES, UUID } from './shard-journal.js'

describe.each(['sqlite', 'postgres', 'mariadb'])('the shards that a release has left in %s', (engine) => {
  const made = databases(engine, { ownMySql: true })
  async function restored(release, fixture, name) {
    const dumps = recorded(release, fixture)[engine.replace('mariadb', 'mysql')][name]
    const sources = await made.sources(Object.keys(dumps).length)
    await Promise.all(Object.entries(dumps).map(([source, dump]) => restore(sources[source], dump)))
    return sources
  }
  const accountIds = async (db) =>
    (await db.selectFrom('accounts').select('id').orderBy('id').execute()).map(({ id }) => id)

  it.each(releasesWith('shard-changes'))(
    'complete a migration of %s, and join its UUIDs with those of a new column',
    async (release) => {
      const sources = await restored(release, 'shard-changes', 'migration')
      await using db = made.sharded({ sources, tables: TABLES, crossSourceWrites: 'best-effort' })
      expect((await migrate(db, engine)).error).toBeUndefined()
      await insertUuids(db, 'notes')
      for (const table of ['orders', 'notes']) {
        await db.schema.alterTable(table).addColumn('copy', 'uuid').execute()
        await db.updateTable(table).set({ copy: UUID }).where('token', '=', UUID).execute()
        const joined = await db.selectFrom(table).select('id').whereRef('copy', '=', 'token').execute()
        expect(joined).toHaveLength(IDS.length)
      }
    },
  )

  // 0.1.1 was not killed: it has failed to copy two rows of `kinds` that refer to each other.
  it.each(
    releasesWith('shard-changes').flatMap((release) => [
      ['abort', release],
      ['finish', release],
    ]),
  )('%s a move that %s has begun', async (action, release) => {
    const sources = await restored(release, 'shard-changes', 'move')
    const { ds2, ...two } = sources
    await (action === 'abort' ? abortRebalance : rebalance)(accountsIn(sources))

    // The insert shows that the fence is gone.
    await using db = made.sharded(accountsIn(action === 'abort' ? two : sources))
    await db.insertInto('accounts').values({ id: IDS.length }).execute()
    expect(await accountIds(db)).toEqual([...IDS, IDS.length])
    await using third = made.plain(ds2)
    expect((await tablesIn(third)).includes('accounts_0')).toBe(action === 'finish')
  })

  // SQLite accepts a foreign key to a column that does not exist, and has neither insert guards nor extensions.
  if (engine === 'sqlite') return

  // The foreign key of `events` names a column of `kinds` that was renamed afterwards.
  it.each([
    ['abort', abortRebalance, '2026-03-01', '2026-01-05'],
    ['finish', rebalance, '2026-05-01', '2026-04-05'],
  ])('%s a move in which 0.1.1 could not create a table in an old source', async (_, command, to, day) => {
    const sources = await restored('cb9c403', 'shard-changes', 'failedCreate')
    const until = (to) => ({
      sources,
      tables: {
        kinds: 'broadcast',
        events: { key: 'at', interval: { unit: 'month', from: '2026-01-01', to } },
      },
      crossSourceWrites: 'best-effort',
    })
    await command(until('2026-05-01'))

    await using db = made.sharded(until(to))
    await db
      .insertInto('events')
      .values({ at: new Date(day) })
      .execute()
    expect(await db.selectFrom('events').selectAll().execute()).toHaveLength(1)
  })

  it.each(releasesWith('shard-guards'))(
    'keep the insert guards of %s until they are removed',
    async (release) => {
      const options = accountsIn(await restored(release, 'shard-guards', 'guards'))
      await using first = made.plain(options.sources.ds0)
      await using second = made.plain(options.sources.ds1)
      const [moved] = await second.selectFrom('accounts_0').selectAll().execute()
      const misplaced = first.insertInto('accounts_0').values(moved)
      expect((await failure(misplaced)).message).toContain('belongs to another shard')
      expect(await verify(options)).toContainEqual(
        expect.objectContaining({ rows: IDS.length, misplacedRows: 0 }),
      )

      expect(await unguard(options)).toHaveLength(2)
      await misplaced.execute()
    },
  )

  it.each(releasesWith('shard-guards'))(
    'drop the unrecorded tables of an extension of %s',
    async (release) => {
      const sources = await restored(release, 'shard-guards', 'extension')
      await using first = made.plain(sources.ds0)
      await using second = made.plain(sources.ds1)
      const tables = async () => [...(await tablesIn(first)), ...(await tablesIn(second))].sort()
      expect(await tables()).toContain('events_2023')

      await extend(eventsUntil(sources, 2023))
      expect(await tables()).toEqual(['events_2020', 'events_2021', 'events_2022'])
      await using db = made.sharded(eventsUntil(sources, 2023))
      await db
        .insertInto('events')
        .values({ at: new Date('2022-05-01Z') })
        .execute()
      expect(await db.selectFrom('events').selectAll().execute()).toHaveLength(2)
    },
  )

  it.each(releasesWith('shard-interruptions'))(
    'refuse to repeat a migration of %s that has changed data, until an operator confirms it',
    async (release) => {
      const sources = await restored(release, 'shard-interruptions', 'migration')
      await using db = made.sharded(accountsIn(sources))
      const provider = { getMigrations: async () => ({ first: { async up() {} } }) }
      const rerun = async () => (await new Migrator({ db, provider }).migrateToLatest()).error
      expect(await rerun()).toMatchObject({ code: 'DAL_MIGRATION_INTERRUPTED' })
      expect(await accountIds(db)).toEqual(IDS.slice(1))

      await using first = made.plain(sources.ds0)
      await first.deleteFrom('fenbu_step').where('step', '=', 'migration/data').execute()
      expect(await rerun()).toBeUndefined()
    },
  )

  it.each(releasesWith('shard-interruptions'))(
    'keep the new periods of an extension of %s closed until it is finished',
    async (release) => {
      const options = eventsUntil(await restored(release, 'shard-interruptions', 'extension'), 2024)
      await using db = made.sharded(options)
      const insert = db.insertInto('events').values({ at: new Date('2023-05-01Z') })
      expect((await failure(insert)).message).toContain('fenbu dal extend is still adding')

      await extend(options)
      await insert.execute()
      expect(await db.selectFrom('events').selectAll().execute()).toHaveLength(2)
    },
  )
})
