// Lets a release leave changes of shards unfinished. Part of write-fixtures.js.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kysely, Migrator } from 'kysely'
import { dumpSql, newDatabase } from './engine-dump.js'
import { commandOf, importFrom } from './released-build.js'
import { accountsIn, eventsUntil, IDS, insertUuids, migrateHalf, TABLES } from './shard-journal.js'

/** The sources of a migration that has stopped halfway, and of a move to a third source that was killed before its verification. */
export async function writeShardChanges(release, engineUrl, scratch) {
  const { dialect, sharded } = await importFrom(release, 'fenbu/dal')
  const migrated = await newSources(engineUrl, 2)
  const db = new Kysely({
    dialect: sharded({ sources: migrated, tables: TABLES, crossSourceWrites: 'best-effort' }),
  })
  const second = new Kysely({ dialect: dialect(migrated.ds1) })
  const error = await migrateHalf(db, second, engineUrl.split(':')[0].replace('mysql', 'mariadb'))
  assert.equal(error.code, 'DAL_DDL_INCOMPLETE')
  await insertUuids(db, 'orders')
  await Promise.all([db.destroy(), second.destroy()])

  const moved = await newSources(engineUrl, 3)
  await createAccounts(release, { ds0: moved.ds0, ds1: moved.ds1 })
  assert.equal(runCommand(release, scratch, accountsIn(moved), ['rebalance'], /verify +\[/).signal, 'SIGKILL')
  return { migration: dumpsOf(migrated), move: dumpsOf(moved) }
}

/** The sources after a rebalance with insert guards, and of an extension to 2024 that was killed after it had created its tables. */
export async function writeShardGuards(release, engineUrl, scratch) {
  const guarded = await newSources(engineUrl, 2)
  await createAccounts(release, { ds0: guarded.ds0 })
  assert.equal(runCommand(release, scratch, accountsIn(guarded), ['rebalance']).status, 0)

  const extended = await createEvents(release, engineUrl)
  const program = `const { extend } = await import('./dist/dal/internal.js')
    const onProgress = ({ done, total }) => done === total && process.kill(process.pid, 'SIGKILL')
    await extend(${JSON.stringify(eventsUntil(extended, 2024))}, { onProgress })`
  runUntilKilled(release, program)
  return { guards: dumpsOf(guarded), extension: dumpsOf(extended) }
}

/** The sources of a migration that has failed after a delete, and of an extension to 2024 that was killed before it opened its periods. */
export async function writeShardInterruptions(release, engineUrl) {
  const migrated = await newSources(engineUrl, 2)
  await createAccounts(release, migrated)
  await withDb(release, accountsIn(migrated), async (db) => {
    async function up(on) {
      await on.deleteFrom('accounts').where('id', '=', 0).execute()
      throw new Error('the last step')
    }
    const provider = { getMigrations: async () => ({ first: { up } }) }
    assert.equal((await new Migrator({ db, provider }).migrateToLatest()).error.message, 'the last step')
  })

  const extended = await createEvents(release, engineUrl)
  const program = `const { extend } = await import('./dist/dal/internal.js')
    const { dialect } = await import('fenbu/dal')
    const { Kysely } = await import('kysely')
    const last = new Kysely({ dialect: dialect(${JSON.stringify(extended.ds1)}) })
    const isClosed = async () =>
      String(Object.values(await last.selectFrom('fenbu_layout').selectAll().executeTakeFirst())).includes('closedFrom')
    extend(${JSON.stringify(eventsUntil(extended, 2024))}).then(() => process.exit())
    while (!(await isClosed())) await new Promise((resolve) => setTimeout(resolve, 10))
    process.kill(process.pid, 'SIGKILL')`
  runUntilKilled(release, program)
  return { migration: dumpsOf(migrated), extension: dumpsOf(extended) }
}

/** New sources with the periods until 2022, and one row. */
async function createEvents(release, engineUrl) {
  const sources = await newSources(engineUrl, 2)
  await withDb(release, eventsUntil(sources, 2022), async (db) => {
    await db.schema.createTable('events').addColumn('at', 'date').execute()
    await db
      .insertInto('events')
      .values({ at: new Date('2021-05-01Z') })
      .execute()
  })
  return sources
}

function runUntilKilled(release, program) {
  const options = { cwd: release, encoding: 'utf8' }
  const { signal, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], options)
  assert.equal(signal, 'SIGKILL', stderr)
}

async function newSources(engineUrl, count) {
  const sources = {}
  for (let at = 0; at < count; at++) sources[`ds${at}`] = await newDatabase(engineUrl)
  return sources
}

function dumpsOf(sources) {
  return Object.fromEntries(Object.entries(sources).map(([name, url]) => [name, dumpSql(url)]))
}

async function withDb(release, options, work) {
  const db = new Kysely({ dialect: (await importFrom(release, 'fenbu/dal')).sharded(options) })
  await work(db).finally(() => db.destroy())
}

function createAccounts(release, sources) {
  return withDb(release, accountsIn(sources), async (db) => {
    await db.schema
      .createTable('accounts')
      .addColumn('id', 'integer', (column) => column.primaryKey())
      .execute()
    await db
      .insertInto('accounts')
      .values(IDS.map((id) => ({ id })))
      .execute()
  })
}

/** Runs `fenbu dal`, which kills itself when it has written a text that matches `killAt` to stderr. */
function runCommand(release, scratch, options, args, killAt = /(?!)/) {
  const config = join(scratch, 'shards.json')
  writeFileSync(config, JSON.stringify(options))
  const killer = `process.stderr.write = (text) => !${killAt}.test(text) || process.kill(process.pid, 'SIGKILL')`
  const flags = ['--import', `data:text/javascript,${encodeURIComponent(killer)}`]
  return spawnSync(process.execPath, [...flags, commandOf(release), 'dal', ...args, '--config', config])
}
