import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { classifySqlError, isSqlRefusal } from '../../../src/sql/connection/index.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { sqliteOf } from '../../../src/sql/connection/sqlite/index.ts'
import { isMySql } from '../../interop/real-mariadb.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'

/** Each creates an empty database, and returns a function that connects to it. */
const DATABASES = {
  async postgres() {
    const { url } = await sharedPostgres()
    return async () => {
      const client = new pg.Client(url).on('error', () => {})
      await client.connect()
      onTestFinished(() => client.end())
      return (text) => client.query(text)
    }
  },
  async mysql() {
    const { url } = await sharedMariaDb()
    return async () => {
      const connection = (await mysql.createConnection(url)).on('error', () => {})
      onTestFinished(() => connection.destroy())
      return (text) => connection.query(text)
    }
  },
  async sqlite() {
    const directory = mkdtempSync(join(tmpdir(), 'fenbu-sql-errors-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const { connect } = await sqliteOf(`sqlite:${join(directory, 'test.db')}`)
    return async () => {
      const connection = connect()
      onTestFinished(() => connection.close())
      return async (text) => connection.exec(text)
    }
  },
}

const UPDATE = 'update parent set n = n + 1 where id = 1'
const SLEEP = 'select sleep(60) from parent'

/** The kind, and the statements that provoke it in turn. `other:` runs one on a second connection. */
const COMMON = [
  ['duplicate-key', 'insert into parent values (1, 0)'],
  ['foreign-key', 'insert into child values (9)'],
  ['missing-table', 'select * from nothing_here'],
  ['other', 'not a statement'],
]
const CASES = {
  postgres: [
    ['lock-timeout', 'other:begin', `other:${UPDATE}`, 'set lock_timeout = 1', UPDATE],
    ['serialization', 'begin isolation level repeatable read', 'select 1', `other:${UPDATE}`, UPDATE],
    ['cancelled', 'select pg_cancel_backend(pg_backend_pid()), pg_sleep(60)'],
    ['read-only', 'begin read only', UPDATE],
    ['no-transaction', 'savepoint a'],
    ['undefined-object', `commit prepared 'unknown'`],
  ],
  mysql: [
    ['lock-timeout', 'other:begin', `other:${UPDATE}`, 'set innodb_lock_wait_timeout = 0', UPDATE],
    ['cancelled', `set ${isMySql ? 'max_execution_time = 500' : 'max_statement_time = 0.5'}`, SLEEP],
    ['read-only', 'start transaction read only', UPDATE],
    ['in-transaction', 'begin', 'set transaction isolation level serializable'],
    ['subquery-rows', 'select (select id from parent)'],
    ['unknown-xid', `xa commit 'unknown'`],
  ],
  sqlite: [
    ['lock-timeout', 'other:begin immediate', UPDATE],
    ['read-only', 'pragma query_only = 1', UPDATE],
    ['disk-full', 'pragma max_page_count = 1', 'update parent set n = zeroblob(100000)'],
  ],
}

async function open(dialect) {
  const connect = await DATABASES[dialect]()
  const [own, other] = [await connect(), await connect()]
  await own('create table parent (id int primary key, n int)')
  await own('create table child (id int, foreign key (id) references parent (id))')
  await own('insert into parent values (1, 0), (2, 0)')
  const verdictOf = (error) => [classifySqlError(dialect, error), isSqlRefusal(dialect, error)]
  return { own, other, verdictOf }
}

describe.each(Object.keys(CASES))('%s', (dialect) => {
  test.each([...COMMON, ...CASES[dialect]])('refuses a statement with %s', async (kind, ...statements) => {
    const { own, other, verdictOf } = await open(dialect)
    for (const text of statements.slice(0, -1))
      await (text.startsWith('other:') ? other(text.slice(6)) : own(text))
    expect(await own(statements.at(-1)).catch(verdictOf)).toEqual([kind, true])
  })
})

describe.each([
  ['postgres', 'select pg_terminate_backend(pg_backend_pid())'],
  ['mysql', 'kill connection_id()'],
])('%s', (dialect, kill) => {
  test('refuses one of two transactions with a deadlock', async () => {
    const { own, other, verdictOf } = await open(dialect)
    const update = (run, id) => run(`update parent set n = 1 where id = ${id}`)
    await Promise.all([own('begin'), other('begin')])
    await Promise.all([update(own, 1), update(other, 2)])
    expect(await Promise.all([update(own, 2), update(other, 1)]).catch(verdictOf)).toEqual(['deadlock', true])
  })

  test('leaves the outcome unknown on a connection that was killed', async () => {
    const { own, verdictOf } = await open(dialect)
    // MySQL reports the statement that kills its own connection as interrupted.
    const first = dialect === 'mysql' && isMySql ? 'cancelled' : 'connection-lost'
    expect(await own(kill).catch(verdictOf)).toEqual([first, false])
    for (const text of [UPDATE, UPDATE])
      expect(await own(text).catch(verdictOf)).toEqual(['connection-lost', false])
  })
})

test('a PostgreSQL statement that is aborted while it is queued rejects at once, and is never sent', async () => {
  const { url } = await sharedPostgres()
  const [engine, holder] = [await openPostgres(url), await openPostgres(url)]
  onTestFinished(() => engine.close())
  await holder.query('select pg_advisory_lock(1)')
  const blocked = engine.query('select pg_advisory_lock(1)', [], { timeoutMs: 60_000 })
  const abort = new AbortController()
  const queued = engine.query('create table late (id int)', [], { signal: abort.signal })
  abort.abort(new Error('enough'))
  await expect(queued).rejects.toThrow('enough')
  await holder.close()
  await blocked
  expect(await engine.query(`select to_regclass('late') as name`)).toEqual([{ name: null }])
})
