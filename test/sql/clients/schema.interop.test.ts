import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kysely } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { sharded } from '../../../src/dal/index.ts'
import { connect as connectIds } from '../../../src/id/index.ts'
import { connect as connectApp } from '../../../src/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { connect, openInbox, openOutbox, openSqlite } from '../../../src/transaction/index.ts'
import { EXIT, fenbu } from '../../tools/cli/command-line.ts'
import { openClient } from './clients.mjs'
import { closing, openDatabase, recordingTopic, restrictedUrl } from './databases.ts'

// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

const MISSING = { code: 'ENGINE_TABLE_MISSING', message: expect.stringContaining('fenbu schema migrate') }

const LAYOUT = {
  postgres: `select table_name || ' ' || column_name || ' ' || data_type || ' ' || is_nullable || ' ' || coalesce(column_default, '') as line
    from information_schema.columns where table_name like 'fenbu%' union select indexdef from pg_indexes where tablename like 'fenbu%'`,
  mysql: `select concat_ws(' ', table_name, column_name, column_type, is_nullable, column_key) as line
    from information_schema.columns where table_schema = database()`,
  sqlite: `select tbl_name || ' ' || name as line from sqlite_schema where type <> 'trigger'`,
}

/** One function for each module that has tables. It uses them once. */
function usesOf(dialect: string, url: string, logUrl: string, options: { createTables?: boolean }) {
  const driver = () => closing(Promise.resolve(openClient('driver', url)))
  return {
    async outbox() {
      const [{ client, transaction }, topic] = [await driver(), recordingTopic(true)]
      const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic], ...options }))
      await transaction((tx) => outbox.publish(tx, topic, 1, { key: 'k' }))
      await outbox.close()
      expect(topic.events()).toEqual([1])
    },
    async inbox() {
      const inbox = await closing(openInbox((await driver()).client, options))
      await inbox.idempotent('consumer', async () => {})(1, { messageId: '1' })
    },
    async transaction() {
      const database = dialect === 'sqlite' ? await closing(openSqlite(url)) : (await driver()).client
      const topic = recordingTopic()
      const transactions = await closing(
        connect({
          log: logUrl,
          databases: { database },
          keys: { database },
          service: 'shop',
          topics: [topic],
          ...options,
        }),
      )
      await transactions.run({ key: 'request' }, (tx) => tx.publish(topic, 1))
      await transactions.close()
    },
    async id() {
      const sources = await closing(Promise.resolve(connectIds(url, options)))
      await sources.strict('order').take()
    },
    async dal() {
      const db = new Kysely({ dialect: sharded({ sources: { only: url }, tables: {}, ...options }) })
      onTestFinished(() => db.destroy())
      await db.selectNoFrom((eb) => eb.lit(1).as('one')).execute()
    },
    async session() {
      await (await closing(connectSessions(url, { namespace: 'shop', ...options }))).destroyAllOf('user')
    },
  }
}

describe.each(['postgres', 'mysql', 'sqlite'])('on %s', (dialect) => {
  const openLog = () => openDatabase(dialect === 'sqlite' ? dialect : 'postgres')

  it('no module creates a table with createTables: false, and each works after migrate with a role without CREATE', async () => {
    const [database, log] = [await openDatabase(dialect), await openLog()]
    for (const use of Object.values(usesOf(dialect, database.url, log.url, { createTables: false })))
      await expect(use(), use.name).rejects.toMatchObject(
        use.name === 'id' ? { ...MISSING, code: 'ID_SOURCE_FAILED' } : MISSING,
      )
    const before = await fenbu('schema', 'status', database.url, '--json')
    const present = JSON.parse(before.stdout).filter(({ state }) => state !== 'missing')
    expect(present.map(({ table }) => table)).toEqual(dialect === 'sqlite' ? ['fenbu_prepared'] : [])
    expect(before).toMatchObject({
      exitCode: EXIT.FAILED,
      stderr: expect.stringContaining('CLI_SCHEMA_OUTDATED'),
    })

    expect((await fenbu('schema', 'migrate', database.url)).stdout).toContain('fenbu_event\tcreated')
    expect((await fenbu('schema', 'migrate', log.url, '--for', 'log')).exitCode).toBe(EXIT.OK)
    const url = await restrictedUrl(dialect, database)
    const logUrl = await restrictedUrl(dialect === 'sqlite' ? dialect : 'postgres', log)
    expect((await fenbu('schema', 'migrate', url)).stdout).toContain('Nothing was changed.')
    expect((await fenbu('schema', 'status', url)).exitCode).toBe(EXIT.OK)
    for (const use of Object.values(usesOf(dialect, url, logUrl, { createTables: false }))) await use()
  })

  it('the printed SQL can be repeated, and creates the tables that the modules create by themselves', async () => {
    const [printed, automatic, log] = [
      await openDatabase(dialect),
      await openDatabase(dialect),
      await openLog(),
    ]
    const { stdout } = await fenbu('schema', 'sql', dialect)
    for (const _ of [1, 2])
      for (const text of stdout.split(';\n')) if (text.trim()) await printed.query(text.trim())
    for (const use of Object.values(usesOf(dialect, automatic.url, log.url, {}))) await use()
    const layoutOf = async ({ query }) => (await query(LAYOUT[dialect])).map(({ line }) => line)
    const created = await layoutOf(automatic)
    expect(created.length).toBeGreaterThan(15)
    expect(await layoutOf(printed)).toEqual(expect.arrayContaining(created))
    expect((await fenbu('schema', 'status', printed.url)).exitCode).toBe(EXIT.OK)
  })
})

it('connect() of fenbu passes createTables on to locks and transactions', async () => {
  const { url } = await openDatabase('postgres')
  const { client } = await closing(Promise.resolve(openClient('driver', url)))
  const targets = { registry: 'static:', lock: url }
  const locking = async () =>
    (await closing(connectApp(targets, { createTables: false }))).lock('a', async () => {})
  await expect(locking()).rejects.toMatchObject(MISSING)
  const transactions = { log: url, databases: { client } }
  await fenbu('schema', 'migrate', url, '--for', 'transaction')
  await expect(
    connectApp({ registry: 'static:' }, { createTables: false, transactions }),
  ).rejects.toMatchObject({
    message: expect.stringContaining('--for log'),
  })
})

it('migrate uses the schema that is named, and creates no second set of lock tables', async () => {
  const { url, query } = await openDatabase('postgres')
  await query((await fenbu('schema', 'sql', url, '--for', 'inbox', '--schema', 'My-1')).stdout)
  await fenbu('schema', 'migrate', url, '--for', 'lock,inbox', '--schema', 'My-1')
  expect((await fenbu('schema', 'migrate', url, '--for', 'lock')).stdout).toContain('Nothing was changed.')
  expect(
    await query(`select schemaname, count(*)::int from pg_tables where tablename like 'fenbu%' group by 1`),
  ).toEqual([{ schemaname: 'My-1', count: 5 }])
})

it('names the schema of a missing table in the command, and its SQL keeps the search_path of a migration tool', async () => {
  const { url, query } = await openDatabase('postgres')
  const { client } = await closing(Promise.resolve(openClient('driver', url)))
  await expect(openInbox(client, { schema: 'fenbu', createTables: false })).rejects.toThrow(
    '--for inbox --schema fenbu',
  )
  const { stdout } = await fenbu('schema', 'sql', url, '--for', 'inbox', '--schema', 'fenbu')
  await query(`create schema shop; set search_path to shop; ${stdout} create table orders (id int)`)
  expect(await query(`select schemaname from pg_tables where tablename = 'orders'`)).toEqual([
    { schemaname: 'shop' },
  ])
})

it('status does not create a missing SQLite file, and migrate does', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-schema-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const schema = (command) => fenbu('schema', command, `sqlite:${directory}/shop.db`, '--for', 'outbox')
  expect(await schema('status')).toMatchObject({
    exitCode: EXIT.FAILED,
    stdout: expect.stringContaining('fenbu_event\tmissing'),
  })
  expect(readdirSync(directory)).toEqual([])
  await schema('migrate')
  expect((await schema('status')).exitCode).toBe(EXIT.OK)
})

it('reports a role that may not create tables, without its password', async () => {
  const url = await restrictedUrl('postgres', await openDatabase('postgres'))
  const { exitCode, stderr } = await fenbu('schema', 'migrate', url)
  expect([exitCode, stderr]).toEqual([EXIT.FAILED, expect.stringContaining('permission denied')])
  expect(stderr).not.toContain(':pw')
  const { client } = await closing(Promise.resolve(openClient('driver', url)))
  await expect(openInbox(client)).rejects.toMatchObject(MISSING)
})

it.each([
  [['sql', 'redis://me:s3cret@127.0.0.1'], /"redis" is not a database/],
  [['sql', 'postgres', '--for', 'outbx'], /allowed: outbox/],
  [['sql', 'sqlite', '--for', 'lock'], /does not run on sqlite/],
  [['sql', 'postgres', '--schema', 'a"b'], /--schema is/],
  [['status', 'postgres'], /is no URL/],
])('refuses %j', async (args, message) => {
  const { exitCode, stderr } = await fenbu('schema', ...args)
  expect([exitCode, stderr]).toEqual([EXIT.USAGE, expect.stringMatching(message)])
})

it('knows every table that the source creates', async () => {
  const created = readdirSync('src', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => [
      ...readFileSync(`src/${path}`, 'utf8').matchAll(/create table (?:if not exists )?(fenbu_\w+)/g),
    ])
  let printed = ''
  for (const dialect of ['postgres', 'mysql', 'sqlite'])
    printed += (await fenbu('schema', 'sql', dialect)).stdout
  expect(created.length).toBeGreaterThan(10)
  expect(created.map(([, name]) => name).filter((name) => !printed.includes(`exists ${name} `))).toEqual([])
})

it('only a table whose module migrates it at the start has added columns', async () => {
  for (const dialect of ['postgres', 'mysql', 'sqlite']) {
    const { stdout } = await fenbu('schema', 'sql', dialect, '--from', '0.6.0')
    const altered = [...stdout.matchAll(/alter table (fenbu_\w+)/g)].map(([, name]) => name)
    expect(altered).toContain('fenbu_event')
    expect(
      altered.filter(
        (name) => !/_(event|event_key|barrier|key|part|workflow|coordinator|decision|saga)$/.test(name),
      ),
    ).toEqual([])
  }
})

it('no column default on MySQL has a string literal, which Prisma could not create again', async () => {
  const { url, query } = await openDatabase('mysql')
  await fenbu('schema', 'migrate', url)
  const defaults = await query(`select column_default as text from information_schema.columns
    where table_schema = database() and column_default like '%(%'`)
  expect(defaults).not.toEqual([])
  expect(defaults.filter(({ text }) => String(text).includes("'"))).toEqual([])

  await query(`insert into fenbu_barrier (gid, branch, op) values ('a', 'b', 'c')`)
  expect(
    await query('select 1 from fenbu_barrier where abs(made_ms / 1000 - unix_timestamp()) < 600'),
  ).toHaveLength(1)
})
