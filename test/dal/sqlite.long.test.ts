import { readFileSync } from 'node:fs'
import { sql } from 'kysely'
import Database from 'libsql'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Session } from '../../src/dal/engines/session.ts'
import { abortRebalance, rebalance } from '../../src/dal/internal.ts'
import { effort } from '../effort.ts'
import { databases } from './databases.ts'
import { differential } from './differential.ts'
import { shardKeys } from './keys.ts'
import { merges } from './merges.ts'
import { orderApplication } from './order-application.ts'
import { portability } from './portability.ts'
import { rebalancing } from './rebalance.ts'
import { schemaChanges } from './schema-changes.ts'
import { transactionSettings } from './settings.ts'
import { sharding } from './sharding.ts'
import { transactionsAcrossShards } from './transactions.ts'
import { sameValues } from './values.ts'

portability('sqlite')
sameValues('sqlite')
sharding('sqlite')
merges('sqlite')
orderApplication('sqlite')
schemaChanges('sqlite')
shardKeys('sqlite')
transactionsAcrossShards('sqlite')
transactionSettings('sqlite')
rebalancing('sqlite')
differential('sqlite', 1_000 * effort)

describe('a loop of queries on SQLite', () => {
  const made = databases('sqlite')

  it('lets the event loop run', async () => {
    const db = made.plain(made.file())
    await sql`select 1`.execute(db)
    let hasRun = false
    setImmediate(() => (hasRun = true))
    for (let count = 0; count < 200; count++) await sql`select 1`.execute(db)
    expect(hasRun).toBe(true)
  })
})

describe('an insert into SQLite files, which have no guards', () => {
  const made = databases('sqlite')

  it('fails if its process was frozen during a rebalance', async () => {
    const sources = await made.sources()
    const tables = { orders: { key: 'k' } }
    const old = made.sharded({ sources: { ds0: sources.ds0 }, tables })
    await old.schema.createTable('orders').addColumn('k', 'integer').execute()

    const { atomically } = Session.prototype
    const spy = vi.spyOn(Session.prototype, 'atomically').mockImplementationOnce(async function (write) {
      await rebalance({ sources, tables })
      return atomically.call(this, write)
    })
    onTestFinished(() => spy.mockRestore())

    const late = old.insertInto('orders').values({ k: 7 }).execute()
    await expect(late).rejects.toMatchObject({ code: 'DAL_LAYOUT_MISMATCH' })
    expect(await made.sharded({ sources, tables }).selectFrom('orders').selectAll().execute()).toEqual([])
  })
})

describe('shards of format 1', () => {
  const made = databases('sqlite')

  const restored = async (fixture, count) => {
    const sources = await made.sources(count)
    for (const [name, url] of Object.entries(sources)) {
      const file = new Database(url.slice('sqlite:'.length))
      file.exec(readFileSync(`test/dal/fixtures/${fixture}-${name}.sql`, 'utf8'))
      file.close()
    }
    return { sources, tables: { orders: { key: 'user_id', tablesPerSource: 2 } } }
  }
  const expectIntact = async (options) => {
    const db = made.sharded(options)
    await db.schema.alterTable('orders').addColumn('note', 'text').execute()
    for (let user = 0; user < 12; user++)
      expect(
        await db.selectFrom('orders').select(['item', 'note']).where('user_id', '=', user).execute(),
      ).toEqual([{ item: `键盘 ${user}`, note: null }])
    expect(await db.selectFrom('orders').selectAll().execute()).toHaveLength(12)
    await db.deleteFrom('orders').where('user_id', '=', 7).execute()
  }

  it('open, route each key to its row, and take a schema change', async () => {
    await expectIntact(await restored('format-1', 2))
  })

  it.each(['move-1', 'move-2'])('resume or abort the interrupted rebalance %s', async (fixture) => {
    const [resumed, aborted] = [await restored(fixture, 3), await restored(fixture, 3)]
    await rebalance(resumed)
    await expectIntact(resumed)
    await abortRebalance(aborted)
    const { ds2: _, ...sources } = aborted.sources
    await expectIntact({ ...aborted, sources })
  })

  it.each([
    ['resume', rebalance, { kinds: 'broadcast' }],
    ['abort', abortRebalance, {}],
  ])('%s the interrupted correction move-3', async (_, command, entries) => {
    const { sources, tables } = await restored('move-3', 2)
    const options = { sources, tables: { ...tables, ...entries } }
    await command(options)
    await expectIntact(options)

    const kindsIn = (db) => db.selectFrom('kinds').selectAll().execute()
    expect(await kindsIn(made.sharded(options))).toEqual([{ id: 1 }])
    const copy = await kindsIn(made.plain(sources.ds1)).catch((error) => error.message)
    expect(copy).toEqual(entries.kinds ? [{ id: 1 }] : expect.stringContaining('no such table'))
  })
})
