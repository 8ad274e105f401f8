import { existsSync } from 'node:fs'
import { isFenbuError, normalizeUrl, shown, shownError, withoutCredentials } from '../base/index.ts'
import {
  engineError,
  isSocketError,
  isSqlRefusal,
  openMysqlPool,
  openPostgresPool,
  type SqlDialect,
  sqliteOf,
} from '../engines/index.ts'
import { openSqlite } from '../transaction/index.ts'
import { databaseOf, TABLE_SQL, type TableDatabase, WaitingEvents } from '../transaction/internal.ts'
import { withDatabaseTls } from './database-tls.ts'
import { cliError } from './errors.ts'
import type { TlsFlags } from './tls.ts'

export interface NamedOutbox {
  /** The name in `--url`, or else its URL without credentials. */
  readonly database: string
  readonly events: WaitingEvents
}

interface Opened {
  readonly database: TableDatabase
  close(): unknown
}

const DATABASE = /^(?:([\w-]+)=\s*)?((?:(?:postgres(?:ql)?|mysql|mariadb):\/\/|sqlite:).+)$/i
const SCHEMA_NAME = /^[\p{L}\p{N}_-]{1,63}$/u
/** Longest wait for the write lock of an SQLite file, in ms. */
const BUSY_MS = 10_000

/** Opens the outbox of each `--url`, runs `action` and closes them. */
export async function withOutboxes(
  targets: readonly string[],
  schema: string | undefined,
  tls: TlsFlags,
  action: (outboxes: readonly NamedOutbox[]) => Promise<void>,
): Promise<void> {
  const parsed = targets.map((target) => parseTarget(target, tls))
  if (
    schema !== undefined &&
    !(SCHEMA_NAME.test(schema) && parsed.some(({ dialect }) => dialect === 'postgres'))
  )
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--schema is ${shown(schema)}; allowed: up to 63 letters, digits, _ and -, on PostgreSQL only`,
    )
  const opened: Opened[] = []
  try {
    const outboxes: NamedOutbox[] = []
    for (const { name, dialect, url } of parsed) {
      const each = await (dialect === 'sqlite' ? openFile(name, url) : openPool(name, url, dialect))
      opened.push(each)
      const events = await WaitingEvents.open(
        each.database,
        dialect,
        dialect === 'postgres' ? schema : undefined,
      )
      outboxes.push({ database: name, events })
    }
    await action(outboxes)
  } catch (cause) {
    if (isFenbuError(cause)) throw cause
    if (parsed.some(({ dialect }) => isSqlRefusal(dialect, cause)))
      throw engineError('ENGINE_REFUSED', shownError(cause), { cause })
    throw isSocketError(cause) ? engineError('ENGINE_UNREACHABLE', shownError(cause), { cause }) : cause
  } finally {
    await Promise.allSettled(opened.map(({ close }) => close()))
  }
}

function parseTarget(target: string, tls: TlsFlags): { name: string; dialect: SqlDialect; url: string } {
  const [, name, given] = DATABASE.exec(target.trim()) ?? []
  // The text is not quoted, because it may hold a password.
  if (given === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--url: expected postgres://HOST/DATABASE, mysql://HOST/DATABASE or sqlite:FILE, optionally after NAME=',
    )
  const url = normalizeUrl(given)
  const dialect = url.startsWith('postgres') ? 'postgres' : url.startsWith('sqlite') ? 'sqlite' : 'mysql'
  return { name: name ?? withoutCredentials(url), dialect, url: withDatabaseTls(url, tls) }
}

async function openPool(name: string, url: string, dialect: SqlDialect): Promise<Opened> {
  const pool = await (dialect === 'postgres' ? openPostgresPool(url) : openMysqlPool(url))
  return { database: databaseOf(name, pool), close: () => pool.end() }
}

/** A file of the transaction manager needs `openSqlite`, which respects a prepared branch. That would add a table to an ORM's file. */
async function openFile(name: string, url: string): Promise<Opened> {
  const { path, connect } = await sqliteOf(url)
  if (!existsSync(path)) throw cliError('CLI_ARGUMENT_INVALID', `the file ${path} does not exist`)
  const connection = connect()
  try {
    connection.exec(`pragma busy_timeout = ${BUSY_MS}`)
    if (
      connection.query(`select name from sqlite_schema where name = 'fenbu_prepared'`, []).rows.length === 0
    ) {
      const session = {
        handle: connection,
        query: async <Row>(text: string, values: readonly unknown[] = []) =>
          connection.query<Row>(text, values).rows,
        lend: () => connection,
        release() {},
      }
      const dialect = { tables: TABLE_SQL.sqlite, isRefusal: () => false }
      return { database: { name, dialect, open: async () => session }, close: () => connection.close() }
    }
  } catch (error) {
    connection.close()
    throw error
  }
  connection.close()
  const file = await openSqlite(url)
  return { database: databaseOf(name, file), close: () => file.close() }
}
