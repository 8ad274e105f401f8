// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { randomUUID } from 'node:crypto'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { outboxPrivileges, outboxTables } from '../../src/outbox/store/tables.ts'
import { ensureTables, LocalDatabase } from '../../src/sql/internal.ts'
import { MIGRATION_WAIT_MS } from '../../src/sql/schema/migration.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { BINARY_ON_MARIADB, openClient } from './clients/clients.mjs'
import { closing, openDatabase, restrictedUrl } from './clients/databases.ts'
import { INSERT_EVENT, layoutOf, openEarlierDatabase, statementsOf } from './earlier-tables.ts'

const refusal = (reason: RegExp) => ({ code: 'ENGINE_TABLE_MISSING', message: expect.stringMatching(reason) })
const COMMAND = /run: fenbu schema migrate URL --for outbox$/

/** Opens a client, and returns a function that ensures the outbox's tables through it. */
async function openStarter(url, options = {}, name = 'driver') {
  const { client } = await closing(Promise.resolve(openClient(name, url)))
  const database = await LocalDatabase.open('the test', client, options)
  const tables = outboxTables(database.orm.dialect)
  const start = (more = {}) => ensureTables(database, 'outbox', tables, more)
  return Object.assign(start, { database })
}

async function freshLayout(dialect) {
  const database = await openDatabase(dialect)
  await (await openStarter(database.url))()
  return layoutOf(dialect, database)
}

async function isMysql(dialect, { query }) {
  return dialect === 'mysql' && !/maria/i.test((await query('select version() as version'))[0].version)
}

/** Leaves a transaction that has stored an event, open or prepared without a session. Returns a function that commits it. */
async function block(dialect, kind, { url, query }) {
  const gid = `'test-${randomUUID()}'`
  const isPrepared = kind === 'prepared'
  if (dialect === 'sqlite') {
    // Two copies of SQLite in one process would not see each other's locks.
    const { client: db } = await closing(Promise.resolve(openClient('driver', url)))
    for (const text of ['begin immediate', INSERT_EVENT('blocker')]) db.exec(text)
    return async () => void db.exec('commit')
  }

  const session = dialect === 'postgres' ? new pg.Client(url) : await mysql.createConnection(url)
  const [begin, prepare, commit] =
    dialect === 'postgres'
      ? ['begin', [`prepare transaction ${gid}`], `commit prepared ${gid}`]
      : [isPrepared ? `xa start ${gid}` : 'begin', [`xa end ${gid}`, `xa prepare ${gid}`], `xa commit ${gid}`]
  if (dialect === 'postgres') await session.connect()
  for (const text of [begin, INSERT_EVENT('blocker'), ...(isPrepared ? prepare : [])])
    await session.query(text)
  if (isPrepared) await session.end()

  let ended: Promise<unknown> | undefined
  const end = () => (ended ??= isPrepared ? query(commit) : session.query('commit').then(() => session.end()))
  onTestFinished(async () => void (await end()))
  return end
}

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  const clients = ['driver', 'prisma', 'drizzle', 'typeorm', 'kysely', 'knex', 'sequelize']
  const others = { postgres: ['drizzlePostgresJs'], mysql: BINARY_ON_MARIADB, sqlite: [] }[dialect]

  it.each([...clients, ...others])(
    'a table that %s has migrated equals a new one, and keeps its rows',
    async (name) => {
      const [earlier, empty] = [await openEarlierDatabase(dialect), await openDatabase(dialect)]
      await earlier.query(INSERT_EVENT('waiting'))
      for (const { url } of [earlier, empty]) await (await openStarter(url, {}, name))()
      expect(await layoutOf(dialect, earlier)).toEqual(await layoutOf(dialect, empty))
      const rows = await earlier.query('select attempts, destination from fenbu_event')
      expect(rows.map((row) => [Number(row.attempts), row.destination])).toEqual([[0, null]])
    },
  )

  it.each([
    ['missing', openDatabase],
    ['outdated', openEarlierDatabase],
  ])('several processes start together on %s tables', async (_, open) => {
    const database = await open(dialect)
    const starters = await Promise.all(Array.from({ length: 6 }, () => openStarter(database.url)))
    const migrating = fenbu('schema', 'migrate', database.url, '--for', 'outbox')
    await Promise.all(starters.map((start) => start()))
    expect(await migrating).toMatchObject({ exitCode: EXIT.OK })
    expect(await layoutOf(dialect, database)).toEqual(await freshLayout(dialect))
  })

  it('upgrades an earlier form of the table that another process creates after the catalog was read', async () => {
    const database = await openDatabase(dialect)
    const start = await openStarter(database.url)
    const open = start.database.open.bind(start.database)
    let sessions = 0
    start.database.open = async () => {
      if (++sessions === 2) await openEarlierDatabase(dialect, database)
      return open()
    }
    await start()
    expect(await layoutOf(dialect, database)).toEqual(await freshLayout(dialect))
  })

  it('continues a migration that has added only some columns', async () => {
    const database = await openEarlierDatabase(dialect)
    for (const column of outboxTables(dialect)[0].upgrades[0].columns.slice(0, 3))
      await database.query(`alter table fenbu_event add column ${column}`)
    // Only SQLite creates a table and its index in separate transactions.
    await database.query(dialect === 'sqlite' ? 'drop index fenbu_event_index' : 'drop table fenbu_event_key')
    await (await openStarter(database.url))()
    expect(await layoutOf(dialect, database)).toEqual(await freshLayout(dialect))
  })

  it('sends one query for current tables', async () => {
    const start = await openStarter((await openDatabase(dialect)).url)
    await start()
    const session = await start.database.open()
    const sent = []
    const query = (text, values) => sent.push(text) && session.query(text, values)
    await start({ session: { ...session, query }, privileges: outboxPrivileges(true) })
    expect(sent).toEqual([expect.stringMatching(/^select /)])
  })

  it('changes nothing with createTables: false, and starts after the statements of --from 0.6.0', async () => {
    const database = await openEarlierDatabase(dialect)
    const before = await layoutOf(dialect, database)
    const start = await openStarter(database.url, { createTables: false })
    await expect(start()).rejects.toMatchObject(refusal(COMMAND))
    expect(await layoutOf(dialect, database)).toEqual(before)
    expect((await fenbu('schema', 'status', database.url, '--for', 'outbox')).stdout).toContain(
      'fenbu_event\toutdated',
    )

    const { stdout } = await fenbu('schema', 'sql', dialect, '--for', 'outbox', '--from', '0.6.0')
    expect(stdout).not.toContain('create table')
    expect(stdout).toContain(
      dialect === 'sqlite' ? 'no grants' : '--   grant select, insert, update, delete on fenbu_event',
    )
    for (const text of statementsOf(stdout)) await database.query(text)
    await start()
    expect(await layoutOf(dialect, database)).toEqual(await freshLayout(dialect))
  })

  it('the statements of --from 0.1.0 create the tables that it did not have', async () => {
    const database = await openDatabase(dialect)
    const { stdout } = await fenbu('schema', 'sql', dialect, '--for', 'outbox', '--from', '0.1.0')
    for (const text of statementsOf(stdout)) await database.query(text)
    expect(await layoutOf(dialect, database)).toEqual(await freshLayout(dialect))
  })

  describe.each(dialect === 'sqlite' ? ['open'] : ['open', 'prepared'])(
    'behind a transaction that is %s',
    (kind) => {
      it('gives up with the cause and the command, and succeeds after its end', async () => {
        const database = await openEarlierDatabase(dialect)
        const start = await openStarter(database.url)
        const end = await block(dialect, kind, database)
        // The first attempt is then the last.
        start.database.recoveryMs = -MIGRATION_WAIT_MS
        const error = await start().catch((failure) => failure)
        expect(error).toMatchObject(refusal(/an open or prepared transaction .*fenbu tx list/))
        expect(error.message).toMatch(COMMAND)
        await end()
        await start()
        expect(await layoutOf(dialect, database)).toEqual(await freshLayout(dialect))
      })
    },
  )
})

describe.each(['postgres', 'mysql'])('on %s', (dialect) => {
  const WAITING = {
    postgres: `select from pg_locks where not granted and mode = 'AccessExclusiveLock' and relation = 'fenbu_event'::regclass
      and database = (select oid from pg_database where datname = current_database())`,
    mysql: `select 1 from information_schema.processlist where db = database() and info like 'alter table%'`,
  }[dialect]

  it.each(['open', 'prepared'])(
    'other writers continue while the migration waits for a transaction that is %s',
    async (kind) => {
      const database = await openEarlierDatabase(dialect)
      const start = await openStarter(database.url)
      const end = await block(dialect, kind, database)
      let isDone = false
      const starting = start().finally(() => {
        isDone = true
      })
      await expect.poll(() => database.query(WAITING), { timeout: 20_000, interval: 20 }).not.toEqual([])

      // Without a lock timeout, this insert would wait for the end of the blocker.
      await database.query(INSERT_EVENT('later'))
      expect(isDone).toBe(false)
      await end()
      await starting
      expect(await database.query('select leases from fenbu_event')).toHaveLength(2)
    },
  )

  it('a role without the right to DDL is refused before any change, and starts after fenbu schema migrate', async () => {
    const database = await openEarlierDatabase(dialect)
    const before = await layoutOf(dialect, database)
    const start = await openStarter(await restrictedUrl(dialect, database))
    await expect(start()).rejects.toMatchObject(refusal(COMMAND))
    expect(await layoutOf(dialect, database)).toEqual(before)
    expect((await fenbu('schema', 'migrate', database.url, '--for', 'outbox')).stdout).toContain(
      'fenbu_event\tupgraded',
    )
    await start({ privileges: outboxPrivileges(true) })
  })

  it('a role that only inserts is refused with its grant, unless it does not relay', async () => {
    const database = await openDatabase(dialect)
    await (await openStarter(database.url))()
    const url = await restrictedUrl(dialect, database)
    const { username, pathname } = new URL(url)
    await database.query(
      dialect === 'postgres'
        ? `revoke select, update, delete on all tables in schema public from ${username}`
        : `revoke select, update, delete on ${pathname.slice(1)}.* from ${username}@'127.0.0.1'`,
    )
    const start = await openStarter(url)
    await expect(start({ privileges: outboxPrivileges(true) })).rejects.toMatchObject(
      refusal(/grant select, update(, delete)? on \S+fenbu_event to ROLE/),
    )
    await start({ privileges: outboxPrivileges(false) })
  })

  it('leaves the lock timeouts of a pooled connection as they were, also after a timeout', async () => {
    const database = await openEarlierDatabase(dialect)
    const [pool, set, show] =
      dialect === 'postgres'
        ? [
            new pg.Pool({ connectionString: database.url, max: 1 }),
            `set lock_timeout = '77s'`,
            'show lock_timeout',
          ]
        : [
            mysql.createPool({ uri: database.url, connectionLimit: 1 }),
            'set lock_wait_timeout = 77, innodb_lock_wait_timeout = 78',
            'select @@lock_wait_timeout, @@innodb_lock_wait_timeout',
          ]
    onTestFinished(() => pool.end())
    const settings = () => pool.query(show).then((result) => result.rows ?? result[0])
    await pool.query(set)
    const before = await settings()
    const local = Object.assign(await LocalDatabase.open('the test', pool, {}), {
      recoveryMs: -MIGRATION_WAIT_MS,
    })
    const start = () => ensureTables(local, 'outbox', outboxTables(dialect))

    const end = await block(dialect, 'open', database)
    await expect(start()).rejects.toMatchObject(refusal(COMMAND))
    expect(await settings()).toEqual(before)
    await end()
    await start()
    expect(await settings()).toEqual(before)
  })

  it('a read-only connection is refused with the command', async () => {
    const { url } = await openEarlierDatabase(dialect)
    const pool =
      dialect === 'postgres'
        ? new pg.Pool({ connectionString: url, options: '-c default_transaction_read_only=on' })
        : mysql.createPool({ uri: url, connectionLimit: 1 })
    onTestFinished(() => pool.end())
    if (dialect === 'mysql') await pool.query('set session transaction read only')
    const local = await LocalDatabase.open('the test', pool, {})
    await expect(ensureTables(local, 'outbox', outboxTables(dialect))).rejects.toMatchObject(
      refusal(/the database is read-only .* fenbu schema migrate/),
    )
  })
})

it.each(['prisma', 'drizzle'])('%s migrates an SQLite file that was busy at first', async (name) => {
  const database = await openEarlierDatabase('sqlite')
  const start = await openStarter(database.url, {}, name)
  const end = await block('sqlite', 'open', database)
  start.database.recoveryMs = -MIGRATION_WAIT_MS
  await expect(start()).rejects.toMatchObject(refusal(/has blocked the change/))
  await end()
  await start()
  expect(await layoutOf('sqlite', database)).toEqual(await freshLayout('sqlite'))
})

it('with sessionSettings: false, MariaDB migrates without SET, and MySQL names the command', async () => {
  const database = await openEarlierDatabase('mysql')
  const start = await openStarter(database.url, { sessionSettings: false })
  const { onConnection, ...session } = await start.database.open()
  const sent = []
  const query = (text, values) => sent.push(text) && session.query(text, values)
  const [outcome] = await Promise.allSettled([start({ session: { ...session, query } })])
  expect(outcome).toMatchObject(
    (await isMysql('mysql', database))
      ? { reason: refusal(/sessionSettings: false.* migrate/) }
      : { status: 'fulfilled' },
  )
  expect(sent.filter((text) => /^set |@/.test(text))).toEqual([])
})

it('on PostgreSQL, an owner that may not create the missing table does not upgrade the other one', async () => {
  const database = await openEarlierDatabase('postgres')
  const url = await restrictedUrl('postgres', database)
  await database.query(
    `drop table fenbu_event_key; alter table fenbu_event owner to ${new URL(url).username}`,
  )
  const before = await layoutOf('postgres', database)
  await expect((await openStarter(url))()).rejects.toMatchObject(
    refusal(/fenbu_event_key .* may not create it/),
  )
  expect(await layoutOf('postgres', database)).toEqual(before)
})

it('--from takes the schema, says if nothing has changed, and refuses an unknown release', async () => {
  const sql = (...words) => fenbu('schema', 'sql', 'postgres', ...words)
  expect((await sql('--from', '0.6.0', '--schema', 'My-1')).stdout).toContain(
    'alter table "My-1".fenbu_event',
  )
  expect((await sql('--from', '0.6.0', '--for', 'log')).stdout).toMatch(
    /^-- .* not changed .* no new grants.\n$/,
  )
  const { version } = await import('../../package.json', { with: { type: 'json' } })
  expect((await sql('--from', version)).stdout).toContain('not changed')
  expect(await sql('--from', '0.6')).toMatchObject({
    exitCode: EXIT.USAGE,
    stderr: expect.stringMatching(/--from is "0.6"; allowed: 0.1.0, .*0.6.0/),
  })
})
