// A rebalance beside a process of the latest release, and after a move that any release has left unfinished.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, it } from 'vitest'
import { abortRebalance, rebalance } from '../../src/dal/internal.ts'
import { node } from '../dal/commands.ts'
import { databases } from '../dal/databases.ts'
import { runSql } from '../dal/rebalance.ts'
import { interrupt, tablesIn } from '../dal/rebalance-safety.ts'
import { buildVersions, commandOf, LATEST_RELEASE, releasesSince } from './released-build.js'

const PACKAGES = await buildVersions(releasesSince('cb9c403'))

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
const IDS = Array.from({ length: 30 }, (_, id) => id)
const INSERT = `await db.insertInto('accounts').values(${JSON.stringify(IDS.map((id) => ({ id })))}).execute()`

describe.each(['sqlite', 'postgres', 'mariadb', 'mysql'])('a rebalance on %s', (engine) => {
  const made = databases(engine, { ownMySql: true })
  const layouts = async () => {
    const sources = await made.sources(3)
    const { ds2: _, ...two } = sources
    const tables = { accounts: { key: 'id' }, kinds: 'broadcast' }
    const before = { sources: two, tables, crossSourceWrites: 'best-effort' }
    return { before, after: { ...before, sources } }
  }
  const releasedRebalance = (release, options, killAt?) => {
    const config = join(made.directory, 'shards.json')
    writeFileSync(config, JSON.stringify(options))
    return node([commandOf(PACKAGES[release]), 'dal', 'rebalance', '--config', config], killAt)
  }

  it(`keeps each write that a process of ${LATEST_RELEASE} saw committed, also in a transaction that outlasts the first second`, async () => {
    const { before, after } = await layouts()
    const app = application(
      LATEST_RELEASE,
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
    expect(await application(LATEST_RELEASE, after, READ).read()).toEqual(ids)
  })

  it(`refuses the writes of a connection that ${LATEST_RELEASE} has held since before the move, and is resumed by that release`, async () => {
    const { before, after } = await layouts()
    const app = application(
      LATEST_RELEASE,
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
    expect(await releasedRebalance(LATEST_RELEASE, after)).toMatchObject({ code: 0 })
    expect(await application(LATEST_RELEASE, after, READ).read()).toEqual([])
  })

  it.each(
    releasesSince('ee3025e4').flatMap((release) => ['aborts', 'finishes'].map((action) => [action, release])),
  )('%s a move during which %s was killed', async (action, release) => {
    const { before, after } = await layouts()
    await application(release, before, `${CREATE}\n${INSERT}`).ended
    expect(await releasedRebalance(release, after, /verify +\[/)).toMatchObject({ signal: 'SIGKILL' })

    await (action === 'aborts' ? abortRebalance(after) : rebalance(after))
    const options = action === 'aborts' ? before : after
    // The insert shows that the fence is gone.
    const insert = `await db.insertInto('accounts').values({ id: ${IDS.length} }).execute()`
    expect(await application('current', options, `${insert}\n${READ}`).read()).toEqual([...IDS, IDS.length])
  })

  it('0.3.0 leaves an interrupted correction alone, and uses the layout that results from it', async () => {
    const release = 'd5e4cd65'
    const { before } = await layouts()
    const unsharded = { ...before, tables: { kinds: 'broadcast' } }
    const corrected = { ...before, tables: { kinds: 'broadcast', accounts: 'broadcast' } }
    await application(release, unsharded, `${CREATE}\n${INSERT}`).ended
    await interrupt(corrected, 'verify')

    const refused = `await db.deleteFrom('accounts').execute().then(() => print('deleted'), (error) => print(error.code))`
    expect(await application(release, unsharded, refused).read()).toBe('DAL_LAYOUT_MISMATCH')
    expect((await releasedRebalance(release, corrected)).stderr).toContain('upgrade fenbu')

    await rebalance(corrected)
    expect(await application(release, unsharded, refused).read()).toBe('DAL_LAYOUT_MISMATCH')
    expect(await application(release, corrected, READ).read()).toEqual(IDS)
  })

  it.each(['aborts', 'finishes'])('%s a move that cb9c403 left stuck', async (action) => {
    const { before, after } = await layouts()
    await application(
      'cb9c403',
      before,
      `${CREATE}
      ${INSERT}
      await db.schema.createTable('kinds').addColumn('id', 'integer', (column) => column.primaryKey()).addColumn('parent', 'integer')
        .addForeignKeyConstraint('kinds_parent', ['parent'], 'kinds', ['id']).execute()
      await db.insertInto('kinds').values(Array.from({ length: 300 }, (_, id) => ({ id }))).execute()`,
    ).ended
    // The first and the last row, which are copied in different batches, refer to each other.
    for (const url of Object.values(before.sources))
      await runSql(
        made,
        url,
        'update kinds set parent = 299 - id where id < 299',
        'update kinds set parent = 0 where id = 299',
      )
    expect(await releasedRebalance('cb9c403', after)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/foreign key/i),
    })

    await (action === 'aborts' ? abortRebalance(after) : rebalance(after))
    expect(await application('current', action === 'aborts' ? before : after, READ).read()).toEqual(IDS)
    expect(await tablesIn(made.plain(after.sources.ds2))).toEqual(
      action === 'aborts' ? [] : ['accounts_0', 'kinds'],
    )
  })

  // SQLite accepts a foreign key to a column that does not exist.
  if (engine === 'sqlite') return

  it('aborts, then finishes, a move in which cb9c403 could not create a table in an old source', async () => {
    const sources = await made.sources()
    const until = (to) => ({
      sources,
      tables: {
        kinds: 'broadcast',
        events: { key: 'at', interval: { unit: 'month', from: '2026-01-01', to } },
      },
      crossSourceWrites: 'best-effort',
    })
    const [before, after] = [until('2026-03-01'), until('2026-05-01')]
    await application(
      'cb9c403',
      before,
      `await db.schema.createTable('kinds').addColumn('code', 'integer', (column) => column.primaryKey()).execute()
      await db.schema.createTable('events').addColumn('at', 'date').addColumn('kind', 'integer')
        .addForeignKeyConstraint('events_kind', ['kind'], 'kinds', ['code']).execute()
      await db.schema.alterTable('kinds').renameColumn('code', 'id').execute()`,
    ).ended
    const insert = (options, day) =>
      application(
        'current',
        options,
        `await db.insertInto('events').values({ at: new Date('${day}') }).execute()
        print((await db.selectFrom('events').selectAll().execute()).length)`,
      ).read()
    expect((await releasedRebalance('cb9c403', after)).code).toBe(1)
    await abortRebalance(after)
    expect(await insert(before, '2026-01-05')).toBe(1)
    expect((await releasedRebalance('cb9c403', after)).code).toBe(1)
    await rebalance(after)
    expect(await insert(after, '2026-04-05')).toBe(2)
  })
})
