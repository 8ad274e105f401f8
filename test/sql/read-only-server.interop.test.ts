// The deep run repeats this file on MySQL.

import mysql from 'mysql2/promise'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { openRecordTable } from '../../src/lock/engines/mysql/index.ts'
import { MysqlRows } from '../../src/lock/engines/mysql/mysql-rows.ts'
import { connect } from '../../src/lock/index.ts'
import { nodeClock } from '../../src/platform/host/index.ts'
import { openMysqlRows } from '../../src/registry/leased/mysql/mysql-rows.ts'
import { openMysql } from '../../src/sql/connection/mysql/index.ts'
import { IN_PROBLEM_LIST, LocalDatabase, WritableCheck } from '../../src/sql/internal.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import { openClient } from './clients/clients.mjs'
import { closing, leaseOptions, recordingTopic } from './clients/databases.ts'

let server: RealMariaDb
let admin: mysql.Connection
let databases = 0
const query = async (sql) => (await admin.query(sql))[0]

beforeAll(async () => {
  server = await startRealMariaDb()
  admin = await mysql.createConnection({ uri: server.url, multipleStatements: true })
})
afterEach(() => query('set global read_only = 0'))
afterAll(async () => {
  await admin.end()
  await server.stop()
})

/** The URL of a new database with fenbu's tables, for root or for an account with these privileges. */
async function openDatabase(privileges) {
  const name = `shop_${++databases}`
  await query(`create database ${name}; create user ${name}@'127.0.0.1'; use ${name}`)
  const url = Object.assign(new URL(server.url), { pathname: `/${name}` })
  const pool = mysql.createPool(url.href)
  await (await openOutbox(pool, { service: 'shop', topics: [recordingTopic()], relay: false })).close()
  await (await openWorkflows(pool)).close()
  await pool.end()
  if (privileges === undefined) return url.href

  await query(`grant ${privileges} on ${name}.* to ${name}@'127.0.0.1'`)
  return Object.assign(url, { username: name }).href
}

/** An idle relay and an idle worker. Their clock runs 20 times as fast, so that the checks come soon. */
async function openWorker(name, url, options = {}) {
  const { monotonicMs } = nodeClock
  const startMs = monotonicMs()
  const clock = vi
    .spyOn(nodeClock, 'monotonicMs')
    .mockImplementation(() => startMs + 20 * (monotonicMs() - startMs))
  onTestFinished(() => clock.mockRestore())

  const orm = await openClient(name, url)
  onTestFinished(() => orm.close())
  const topic = recordingTopic()
  const { relay, concurrency, ...shared } = options
  const outbox = await closing(
    openOutbox(orm.client, { service: 'shop', topics: [topic], pollMs: 20, relay, ...shared }),
  )
  const lease = await leaseOptions(name, url)
  const workflows = await closing(openWorkflows(orm.client, { pollMs: 20, concurrency, ...lease, ...shared }))
  const job = workflows.define('job', () => 'done')
  return { ...orm, topic, outbox, job, problems: () => [outbox.problems, workflows.problems] }
}

const READ_ONLY = [expect.stringMatching(/the server of the database is read-only .*point the address/)]
const WRITER = 'select, insert, update, delete'

describe('on a read-only server', () => {
  it.each([
    ['driver', WRITER, {}],
    ['kysely', WRITER, { sessionSettings: false }],
    ...repeatsInDeepRun(
      ...['prisma', 'drizzle', 'typeorm', 'knex', 'sequelize'].map((name) => [name, WRITER, {}]),
    ),
  ])(
    'an idle relay and worker report it until it ends, with %s, the privileges %s and %o',
    async (name, privileges, options) => {
      const { problems } = await openWorker(name, await openDatabase(privileges), options)
      await query('set global read_only = 1')
      await expect.poll(problems).toEqual([READ_ONLY, READ_ONLY])
      await query('set global read_only = 0')
      await expect.poll(problems).toEqual([[], []])
    },
  )

  it('a privileged account reports it too, and publishes and runs nothing until it ends', async () => {
    const {
      problems,
      outbox,
      topic,
      transaction,
      client,
      job: own,
    } = await openWorker('driver', await openDatabase())
    await query('set global read_only = 1')
    await expect.poll(problems).toEqual([READ_ONLY, READ_ONLY])

    // Work that only the demoted primary has, or that the new primary does too.
    const other = await closing(openWorkflows(client, { concurrency: 0 }))
    const job = other.define('job', () => 'done')
    await job.start(1)
    await own.start(2)
    await transaction((tx) => outbox.publish(tx, topic, 'placed'))
    const checks = vi.spyOn(WritableCheck.prototype, 'run')
    onTestFinished(() => checks.mockRestore())
    await expect.poll(() => checks.mock.calls.length).toBeGreaterThan(10)
    expect(topic.events()).toEqual([])
    for (const id of [1, 2]) expect((await job.status(id)).state).not.toBe('completed')

    await query('set global read_only = 0')
    await expect.poll(topic.events).toEqual(['placed'])
    expect([await job.result(1), await job.result(2)]).toEqual(['done', 'done'])
  })

  it('a privileged account takes no numbers', async () => {
    const table = await openRecordTable(await openDatabase(), true, (why) => new Error(why))
    onTestFinished(() => table.close())
    await table.read('counter')
    await table.swap('counter', undefined, '1')
    await query('set global read_only = 1')
    await expect(table.add('counter', 1)).rejects.toThrow('read-only')
    await expect(table.swap('counter', '1', '2')).rejects.toThrow('read-only')
    expect(await table.read('counter')).toBe('1')
  })

  it('a privileged account changes no counter on a server that is demoted after its check', async () => {
    const table = await openRecordTable(await openDatabase(), true, (why) => new Error(why))
    onTestFinished(() => table.close())
    await table.read('counter')
    await table.swap('counter', undefined, '1')
    const send = mysql.PromisePoolConnection.prototype.query
    const spy = vi.spyOn(mysql.PromisePoolConnection.prototype, 'query')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(async function (statement) {
      if (/^(?:update|insert into) fenbu_id/.test(statement.sql)) await query('set global read_only = 1')
      return send.call(this, statement)
    })

    for (const write of [
      () => table.add('counter', 1),
      () => table.swap('counter', '1', '2'),
      () => table.swap('other', undefined, '1'),
    ]) {
      await query('set global read_only = 0')
      await expect(write()).rejects.toThrow('read-only')
    }
    expect(await query('select cast(text as char) as text from fenbu_id')).toEqual([{ text: '1' }])
  })

  it('a privileged account changes no lock', async () => {
    const url = await openDatabase()
    await using locks = connect(url)
    await locks.ready()
    const engine = await openMysql(url, 1)
    onTestFinished(() => engine.close())
    const rows = new MysqlRows(engine, engine)
    const entry = { id: 'a', mode: 'exclusive' }
    const change = (parts) =>
      rows.change(new Map([['sku', { remove: [], grant: [], renew: {}, add: [], ...parts }]]), () => {})
    await change({ add: [{ entry, ttlMs: 60_000 }] })
    await query('delete from fenbu_lock_domain')
    const stored = () => query('select * from fenbu_lock; select * from fenbu_lock_domain')
    const before = await stored()

    await query('set global read_only = 1')
    await expect(change({ remove: ['a'] })).rejects.toThrow('read-only')
    await expect(change({ add: [{ entry: { ...entry, id: 'b' }, ttlMs: 1 }] })).rejects.toThrow('read-only')
    await expect(rows.renew([{ queue: 'sku', entry }], 60_000, {})).rejects.toThrow('read-only')
    await expect(rows.createDomain('other')).rejects.toThrow('read-only')
    expect(await stored()).toEqual(before)
  })

  it('a privileged account changes no registration', async () => {
    const options = { root: 'shop', sessionTimeoutMs: 60_000, createTables: true }
    const rows = await openMysqlRows(await openDatabase(), options)
    onTestFinished(() => rows.close())
    const call = { signal: new AbortController().signal }
    const record = { digest: '1', record: 'e30=' }
    await rows.put(['stock', 'a'], record, call)
    const before = await query('select * from fenbu_registry')

    await query('set global read_only = 1')
    await expect(rows.put(['stock', 'b'], record, call)).rejects.toThrow('read-only')
    await expect(rows.renew(['stock', 'a'], '1', call)).rejects.toThrow('read-only')
    await expect(rows.remove(['stock', 'a'], call)).rejects.toThrow('read-only')
    expect(await query('select * from fenbu_registry')).toEqual(before)
  })

  it.each(['driver', ...repeatsInDeepRun('drizzle', 'typeorm', 'knex', 'sequelize')])(
    '%s replaces all connections of its pool',
    async (name) => {
      const url = await openDatabase(WRITER)
      const { transaction, raw } = await openWorker(name, url)
      await Promise.all([1, 2, 3, 4].map(() => transaction((tx) => raw(tx, 'do 0'))))
      const sessions = async () =>
        (
          await query(`select id from information_schema.processlist where user = '${new URL(url).username}'`)
        ).map(({ id }) => id)
      const old = await sessions()
      expect(old.length).toBeGreaterThan(3)

      await query('set global read_only = 1')
      await expect.poll(async () => (await sessions()).filter((id) => old.includes(id))).toEqual([])
    },
  )
})

describe('the check for a read-only server', () => {
  /** Resolves with the statements of an account, once a relay of root has made three checks. */
  async function statementsBesideThreeChecks(url) {
    await query(`set global log_output = 'TABLE'; truncate mysql.general_log; set global general_log = 1`)
    onTestFinished(() => query('set global general_log = 0'))
    const logOf = async (user) =>
      (await query(`select argument from mysql.general_log where user_host like '${user}[%'`)).map(
        ({ argument }) => String(argument),
      )
    const root = await openClient('driver', Object.assign(new URL(url), { username: 'root' }).href)
    onTestFinished(() => root.close())
    await closing(openOutbox(root.client, { service: 'shop', topics: [recordingTopic()], pollMs: 20 }))

    const checks = async () => (await logOf('root')).filter((sql) => sql.includes('as is_read_only')).length
    await expect.poll(checks).toBeGreaterThan(2)
    return logOf(new URL(url).username)
  }

  it('is not sent by a process that only publishes and reads', async () => {
    const url = await openDatabase('select, insert')
    const { problems } = await openWorker('driver', url, { relay: false, concurrency: 0 })
    expect(
      (await statementsBesideThreeChecks(url)).filter((sql) => /for update$|read_only/.test(sql)),
    ).toEqual([])
    await expect.poll(problems).toEqual([[], []])
  })

  it('does not wait for the table lock of a backup, and keeps its last result meanwhile', async () => {
    const url = await openDatabase(WRITER)
    const backup = await mysql.createConnection(Object.assign(new URL(url), { username: 'root' }).href)
    onTestFinished(() => backup.end())
    await backup.query('lock tables fenbu_event read')

    const pool = mysql.createPool(url)
    onTestFinished(() => pool.end())
    const check = new WritableCheck(await LocalDatabase.open('test', pool, {}), nodeClock, IN_PROBLEM_LIST)
    await check.run('fenbu_event', AbortSignal.timeout(60_000))
    expect(check.problem).toBeUndefined()

    await query('set global read_only = 1')
    await backup.query('unlock tables')
    await check.run('fenbu_event', AbortSignal.timeout(60_000))
    await backup.query('lock tables fenbu_event read')
    await check.run('fenbu_event', AbortSignal.timeout(60_000))
    expect(check.problem?.message).toContain('read-only')
  })

  it('is no problem for an account that is denied it', async () => {
    // MySQL denies this account a locking read. MariaDB does not.
    const pool = mysql.createPool(await openDatabase('select, insert'))
    onTestFinished(() => pool.end())

    const check = new WritableCheck(await LocalDatabase.open('test', pool, {}), nodeClock, IN_PROBLEM_LIST)
    await check.run('fenbu_event', AbortSignal.timeout(60_000))
    expect(check.problem).toBeUndefined()
  })
})
