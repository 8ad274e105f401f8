import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, it } from 'vitest'
import { rebalance } from '../../../src/dal/internal.ts'
import { node } from '../../dal/commands.ts'
import { databases } from '../../dal/databases.ts'
import { interrupt } from '../../dal/rebalance-safety.ts'
import { keysBySource, TABLES as PLAIN_TABLES, range, threeSources } from '../../sql/clients/shards.ts'
import { commandOf } from '../released-build.js'
import { IDS, migrate, migrateHalf, TABLES } from '../shard-journal.js'
import { load, PACKAGES } from './versions.ts'

/** Starts a version with code that has `db`, `sql`, `print` and `signal`, which waits for a line from the test. */
function application(version, options, code) {
  const program = `import { once } from 'node:events'
    import { Kysely, sql } from 'kysely'
    import { sharded } from 'fenbu/dal'
    const db = new Kysely({ dialect: sharded(${JSON.stringify(options)}) })
    const print = (value) => console.log(JSON.stringify(value))
    const signal = () => once(process.stdin, 'data')
    ${code}
    await db.destroy()
    process.stdin.destroy()`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: PACKAGES[version],
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    read: async () => JSON.parse((await lines.next()).value),
    signal: () => child.stdin.write('\n'),
    ended: once(child, 'close'),
  }
}

const CREATE = `await db.schema.createTable('accounts').addColumn('id', 'integer', (column) => column.primaryKey()).execute()`
const READ = `print((await db.selectFrom('accounts').select('id').orderBy('id').execute()).map(({ id }) => id))`

describe.each(['sqlite', 'postgres', 'mariadb', 'mysql'])('shards on %s', (engine) => {
  const made = databases(engine, { ownMySql: true })
  const layouts = async () => {
    const sources = await made.sources(3)
    const { ds2: _, ...two } = sources
    const tables = { accounts: { key: 'id' }, kinds: 'broadcast' }
    const before = { sources: two, tables, crossSourceWrites: 'best-effort' }
    return { before, after: { ...before, sources } }
  }
  const releasedRebalance = (options) => {
    const config = join(made.directory, 'shards.json')
    writeFileSync(config, JSON.stringify(options))
    return node([commandOf(PACKAGES.released), 'dal', 'rebalance', '--config', config])
  }

  it('a rebalance keeps each write that a process of the release saw committed, also in a transaction that outlasts the first second', async () => {
    const { before, after } = await layouts()
    const app = application(
      'released',
      before,
      `${CREATE}
      const ids = ${JSON.stringify(IDS)}
      await db.insertInto('accounts').values(ids.map((id) => ({ id }))).execute()
      const job = await db.startTransaction().execute()
      const late = ids.map((id) => ids.length + id)
      await job.insertInto('accounts').values(late.map((id) => ({ id }))).execute()
      ids.push(...late)
      const committed = signal().then(() => job.commit().execute())
      print('started')
      // The open transaction holds the write locks of SQLite.
      for (let id = ids.length; ${engine !== 'sqlite'}; id++) {
        const error = await db.insertInto('accounts').values({ id }).execute().then(() => {}, (error) => error)
        if (error?.code === 'DAL_REBALANCING') break
        if (error) throw error
        ids.push(id)
      }
      await committed
      print(ids)`,
    )
    await app.read()
    let isSignalled = false
    await rebalance({ ...after, lockTimeoutMs: 1_000 }, { onWait: () => (isSignalled ||= app.signal()) })
    const ids = await app.read()
    expect(await app.ended).toEqual([0, null])
    expect(await application('released', after, READ).read()).toEqual(ids)
  })

  it('a rebalance refuses the writes of a connection that the release has held since before the move, and is resumed by the release', async () => {
    const { before, after } = await layouts()
    const app = application(
      'released',
      before,
      `${CREATE}
      await db.connection().execute(async (held) => {
        await sql\`select 1\`.execute(held)
        print('started')
        await signal()
        print(await held.insertInto('accounts').values({ id: 3 }).execute().then(() => 'written', (error) => error.message))
      })`,
    )
    await app.read()
    await interrupt(after, 'verify')
    app.signal()
    expect(await app.read()).toMatch(/is being rebalanced/)
    expect(await releasedRebalance(after)).toMatchObject({ code: 0 })
    expect(await application('released', after, READ).read()).toEqual([])
  })

  it('the release completes a migration of this version, and changes the schema beside it', async () => {
    const options = { sources: await made.sources(), tables: TABLES, crossSourceWrites: 'best-effort' }
    const released = made.kysely((await load('released', 'fenbu/dal')).sharded(options))
    const current = made.sharded(options)
    const second = made.plain(options.sources.ds1)
    expect(await migrateHalf(current, second, engine)).toMatchObject({ code: 'DAL_DDL_INCOMPLETE' })
    expect((await migrate(released, engine)).error).toBeUndefined()
    await released.schema.alterTable('notes').addColumn('rank', 'integer').execute()
    await released.insertInto('notes').values({ id: 1, rank: 2 }).execute()
    expect(await current.selectFrom('notes').select('rank').execute()).toEqual([{ rank: 2 }])
  })

  it('the release rebalances the layout of shards(), which then has each row in the source of its key', async () => {
    const { open, three, helpers, ids } = await threeSources(made, 'drizzle')
    const before = await open()
    for (const key of range(30)) await helpers.insert(await before.of(key), key)
    await before.close()

    expect(await releasedRebalance({ sources: three, tables: PLAIN_TABLES })).toMatchObject({ code: 0 })
    expect(await ids()).toEqual(await keysBySource(await open(three), range(30)))
  })
})
