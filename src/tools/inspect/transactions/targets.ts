// The decision log and the databases that an operator names.
import { existsSync } from 'node:fs'
import type { CoordinationClient } from '../../../coordination/shared.ts'
import { normalizeUrl, withoutCredentials } from '../../../platform/base/index.ts'
import { commandHint } from '../../../platform/base/internal.ts'
import { engineError, isMysql, type SqlDialect } from '../../../platform/engines/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import type { DatabaseHandle } from '../../../transaction/index.ts'
import { cliError } from '../cli-errors.ts'

export interface Targets {
  readonly log: string | CoordinationClient
  readonly databases: Readonly<Record<string, DatabaseHandle>>
  readonly schema: string | undefined
}

export interface DatabaseTarget {
  /** The given name, or else the URL without credentials. */
  readonly name: string
  readonly dialect: SqlDialect
  readonly url: string
}

const DATABASE = /^(?:([\w-]+)=\s*)?((?:(?:postgres(?:ql)?|mysql|mariadb):\/\/|sqlite:).+)$/i
/** The part of `--database` that is safe to quote. In an invalid URL, the password could be anywhere after it. */
const BEFORE_CREDENTIALS = /^[\w-]*(=\w+:)?/

/** Longest wait for the lock of an SQLite file, in ms. */
export const BUSY_MS = 10_000

/** The URLs of `NAME=URL` texts, by name. Throws `CLI_ARGUMENT_INVALID`. */
export function parseDatabases(texts: readonly string[]): Readonly<Record<string, string>> {
  const urls: Record<string, string> = {}
  for (const each of texts) {
    const [, name, url] =
      /^([\w-]+)=\s*((?:(?:postgres(?:ql)?|mysql|mariadb):\/\/|sqlite:).+)$/i.exec(each.trim()) ?? []
    if (name === undefined || url === undefined || Object.hasOwn(urls, name))
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `--database ${BEFORE_CREDENTIALS.exec(each)![0]}…: expected NAME=postgres://HOST/DATABASE, NAME=mysql://HOST/DATABASE or NAME=sqlite:FILE, with each name used once`,
      )
    urls[name] = normalizeUrl(url)
  }
  return urls
}

/** Parses `URL` or `NAME=URL`, the value of `flag`. Throws `CLI_ARGUMENT_INVALID`. */
export function parseDatabaseTarget(flag: string, target: string): DatabaseTarget {
  const [, name, given] = DATABASE.exec(target.trim()) ?? []
  // The text is not quoted, because it may hold a password.
  if (given === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${flag}: expected postgres://HOST/DATABASE, mysql://HOST/DATABASE or sqlite:FILE, optionally after NAME=`,
    )
  const url = normalizeUrl(given)
  const dialect = url.startsWith('postgres') ? 'postgres' : url.startsWith('sqlite') ? 'sqlite' : 'mysql'
  return { name: name ?? withoutCredentials(url), dialect, url }
}

export async function openDatabases(
  urls: Readonly<Record<string, string>>,
): Promise<Pick<Targets, 'databases'> & { close(): Promise<void> }> {
  const databases: Record<string, DatabaseHandle> = {}
  const closing: (() => Promise<void>)[] = []
  const close = async (): Promise<void> => void (await Promise.all(closing.map((each) => each())))
  try {
    for (const [name, url] of Object.entries(urls)) {
      const opened = await openDatabase(url)
      databases[name] = opened.handle
      closing.push(opened.close)
    }
  } catch (error) {
    await close()
    throw error
  }
  return { databases, close }
}

export function isReplicatedLog(url: string): boolean {
  return /^(fenbu|zookeeper):/.test(url)
}

/** The PostgreSQL driver accepts any string and would connect to its default host. */
export function checkLogUrl(url: string): void {
  if (!isReplicatedLog(url) && !/^(postgres|postgresql|mysql|mariadb|sqlite):/.test(url))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'the decision log: expected postgres://HOST/DATABASE, mysql://HOST/DATABASE, sqlite:FILE, fenbu://HOSTS/PATH or zookeeper://HOSTS/PATH',
    )
}

/** No statement outlasts `close` on PostgreSQL. MySQL ends each at `statementMs`, if that is given. */
export async function openDatabase(
  url: string,
  statementMs?: number,
): Promise<{ readonly handle: DatabaseHandle; close(): Promise<void> }> {
  if (url.startsWith('sqlite:')) {
    await checkFile(url)
    const { openSqlite } = await import('../../../transaction/index.ts')
    const file = await openSqlite(url)
    return { handle: file, close: () => file.close() }
  }
  if (url.startsWith('postgres')) {
    const { openInterruptiblePostgresPool } = await import('../../../sql/connection/postgres/index.ts')
    const { pool, close } = await openInterruptiblePostgresPool(url)
    return { handle: pool, close }
  }
  const { mysqlSetup, openMysqlPool } = await import('../../../sql/connection/mysql/index.ts')
  const pool = await openMysqlPool(url, {}, statementMs === undefined ? undefined : mysqlSetup(statementMs))
  return { handle: pool, close: () => pool.end() }
}

/** Whether an SQLite file has a table. Unlike `openSqlite`, this adds no table and keeps the journal mode. */
export async function hasTable(url: string, table: string): Promise<boolean> {
  await checkFile(url)
  const { sqliteOf } = await import('../../../sql/connection/sqlite/index.ts')
  const connection = (await sqliteOf(url)).connect()
  try {
    connection.exec(`pragma busy_timeout = ${BUSY_MS}`)
    return connection.query('select 1 from sqlite_schema where name = $1', [table]).rows.length > 0
  } finally {
    connection.close()
  }
}

/** Opening a misspelled path would create an empty database, in which nothing seems to be in doubt. */
export async function checkFile(url: string): Promise<void> {
  const { sqlitePathOf } = await import('../../../sql/connection/sqlite/index.ts')
  const path = sqlitePathOf(url)
  if (!existsSync(path)) throw cliError('CLI_ARGUMENT_INVALID', `the file ${path} does not exist`)
}

/**
 * Rejects an application database that was given as the log, since it would show no decisions. An empty file is
 * accepted: it replaces a lost log.
 */
export async function checkLogFile(url: string): Promise<void> {
  if (!url.startsWith('sqlite:')) return
  await checkFile(url)
  const { openSqlite } = await import('../../../transaction/index.ts')
  const file = await openSqlite(url)
  const { rows } = await file
    .query<{ name: string }>(`select name from sqlite_master where type = 'table'`)
    .finally(() => file.close())
  const other = rows.find(({ name }) => !/^(fenbu|sqlite)_/.test(name))
  if (other && !rows.some(({ name }) => name === 'fenbu_coordinator'))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${file.path} is not a decision log (it has the table ${other.name} and no decisions); use the file that is passed to connect() as log`,
    )
}

/** Rejects a MySQL database without the tables of a log with `ENGINE_TABLE_MISSING`. Most likely, the URL names the wrong database. */
export async function checkLogTables(url: string): Promise<void> {
  if (!isMysql(url)) return
  const { openMysql } = await import('../../../sql/connection/mysql/index.ts')
  const engine = await openMysql(url, 1)
  try {
    await engine.read('select 1 as one from fenbu_coordinator, fenbu_decision, fenbu_saga limit 0')
  } catch (cause) {
    if (classifySqlError('mysql', Object(cause).cause) !== 'missing-table') throw cause
    const command = commandHint('fenbu schema migrate URL', [], { for: 'log' })
    const text = `${engine.url} lacks the tables of a decision log; use the URL that is passed to connect() as log. To replace a lost log, run: ${command}`
    throw engineError('ENGINE_TABLE_MISSING', text, { cause })
  } finally {
    await engine.close()
  }
}
