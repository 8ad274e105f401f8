import { chmodSync, existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import {
  mapSql,
  normalizeUrl,
  replaceInSql,
  shown,
  withoutCredentials,
} from '../../../platform/base/index.ts'
import { engineError } from '../../../platform/engines/index.ts'
import { loadLibsql } from '../drivers.ts'

interface Statement {
  /** Some drivers throw if this is called on a statement that returns no rows. */
  all(...values: readonly unknown[]): readonly unknown[]
  run(...values: readonly unknown[]): { readonly changes: number | bigint }
  /** Drivers report whether a statement returns rows through one of these two members. */
  readonly reader?: boolean
  columns?(): readonly unknown[]
  /** Drivers enable `bigint` results through one of these two methods. */
  safeIntegers?(isOn: boolean): unknown
  setReadBigInts?(isOn: boolean): unknown
}

interface DriverConnection {
  exec(text: string): unknown
  prepare(text: string): Statement
  close(): unknown
  /** Drivers report an open transaction through one of these two members. */
  readonly inTransaction?: boolean
  readonly isTransaction?: boolean
}

/** The part of `node:sqlite`'s `DatabaseSync`, `libsql` or `better-sqlite3` that fenbu uses. */
export type SqliteDriver = new (path: string) => DriverConnection

/** Result of a statement. `rowCount` counts the returned or changed rows. */
export interface SqliteResult<Row> {
  readonly rows: readonly Row[]
  readonly rowCount: number
}

interface Prepared {
  readonly statement: Statement
  readonly parameters: number
  readonly givesRows: boolean
}

/** Size of the statement cache. Each entry takes a few kilobytes. */
const STATEMENTS_MAX = 200

/** Longest time for which opening a file may block, in ms. */
const OPEN_MS_MAX = 2_000

/**
 * A synchronous connection to an SQLite file, over any supported driver. It never waits for locks, but fails with
 * `SQLITE_BUSY`.
 */
export class SqliteConnection {
  readonly path: string
  readonly #connection: DriverConnection
  readonly #statements = new Map<string, Prepared>()
  #isClosed = false

  /** With `synchronous = normal`, a commit is visible at once and durable when the `-wal` file is synced. */
  constructor(Driver: SqliteDriver, path: string) {
    this.path = path
    const isNew = !existsSync(path)
    this.#connection = new Driver(path)
    if (isNew) restrictToOwner(path)
    // The first process to open a new file, or one after a crash, briefly holds an exclusive lock.
    this.exec(`pragma busy_timeout = ${OPEN_MS_MAX}; pragma synchronous = normal; pragma foreign_keys = on`)
    this.exec('pragma busy_timeout = 0')
  }

  /**
   * One statement; `$1` stands for the first value, `?` for the next one. `hasFixedColumns`: no schema change can alter the
   * columns of its result although it has a `*`, so the prepared statement may be cached.
   */
  query<Row>(text: string, values: readonly unknown[] = [], hasFixedColumns = false): SqliteResult<Row> {
    return this.run(text.includes('?') ? numbered(text) : text, values.map(bindable), hasFixedColumns)
  }

  /** Like `query`, without converting the values: a `number` is bound as REAL and a `bigint` as INTEGER. */
  run<Row>(text: string, values: readonly unknown[], hasFixedColumns = false): SqliteResult<Row> {
    const { statement, parameters, givesRows } =
      this.#statements.get(text) ?? this.#prepared(text, hasFixedColumns)
    // Drivers silently bind null for a missing value.
    if (parameters !== values.length)
      throw engineError(
        'ENGINE_REFUSED',
        `${shown(text)} has ${parameters} parameters, but was given ${values.length} values`,
      )
    // Bound as an object, because drivers number positional parameters differently.
    const byNumber: Record<number, unknown> = {}
    for (let i = 0; i < parameters; i++) byNumber[i + 1] = values[i]
    const bound = parameters === 0 ? [] : [byNumber]
    if (!givesRows) return { rows: [], rowCount: Number(statement.run(...bound).changes) }
    const rows = statement.all(...bound) as Record<string, unknown>[]
    for (const row of rows)
      for (const [name, value] of Object.entries(row))
        if (value instanceof ArrayBuffer) row[name] = new Uint8Array(value)
        else if (typeof value === 'bigint' && Number.isSafeInteger(Number(value))) row[name] = Number(value)
    return { rows: rows as readonly Row[], rowCount: rows.length }
  }

  /** The result columns of a statement, with their declared types where they have one. It does not run the statement. */
  columns(text: string): readonly { readonly name: string; readonly type: string | null }[] {
    const statement = this.#connection.prepare(numbered(text))
    return givesRows(statement) ? (statement.columns!() as { name: string; type: string | null }[]) : []
  }

  /** Runs any number of statements, without parameters. */
  exec(text: string): void {
    this.#connection.exec(text)
  }

  /** Rolls back an open transaction and closes the connection. */
  close(): void {
    if (this.#isClosed) return
    this.#statements.clear()
    // Some drivers close only after their last statement is garbage-collected, and hold the locks until then.
    if (this.inTransaction) this.exec('rollback')
    // libsql 0.5 closes a handle without statements twice, which reads freed memory and can crash the process.
    this.#connection.prepare('select 1')
    this.#connection.close()
    this.#isClosed = true
  }

  /** Whether a transaction is open. */
  get inTransaction(): boolean {
    // libsql aborts the process if a closed connection is asked.
    if (this.#isClosed) return false
    const { inTransaction, isTransaction } = this.#connection
    return inTransaction ?? isTransaction!
  }

  #prepared(text: string, hasFixedColumns: boolean): Prepared {
    const parameters = countParameters(text)
    const statement = this.#connection.prepare(text)
    const prepared = { statement, parameters, givesRows: givesRows(statement) }
    if (prepared.givesRows) {
      statement.safeIntegers?.(true)
      statement.setReadBigInts?.(true)
      // Drivers cache the result columns of a statement, even across schema changes.
      if (!hasFixedColumns && COLUMNS_MAY_CHANGE.test(text)) return prepared
    }
    if (this.#statements.size >= STATEMENTS_MAX) this.#statements.clear()
    this.#statements.set(text, prepared)
    return prepared
  }
}

/** A `*` in a list of columns, or a statement that is no query or row change. Some pragmas act when they are prepared. */
const COLUMNS_MAY_CHANGE = /\*(?!\s*[\d(])(?<!\(\*)|^(?!\s*(?:select|insert|update|delete|with)\b)/i

function givesRows(statement: Statement): boolean {
  return statement.reader ?? statement.columns!().length > 0
}

/**
 * SQLite gives its `-wal` and `-shm` files the same mode. The file is not created beforehand, because closing a
 * descriptor of it would drop the locks of this process.
 */
function restrictToOwner(path: string): void {
  try {
    chmodSync(path, 0o600)
  } catch {
    // The file system has no modes, or another user's process has just created the file.
  }
}

/** Rewrites all parameters as `$n`. As in SQLite, a plain `?` is numbered one above the highest so far. */
function numbered(text: string): string {
  let highest = 0
  return replaceInSql(text, 'sqlite', /\$\d+|\?\d*/g, (found) => {
    const position = found === '?' ? highest + 1 : Number(found.slice(1))
    highest = Math.max(highest, position)
    return `$${position}`
  })
}

/** Fails with `ENGINE_REFUSED` for several statements, because drivers silently ignore all but the first. */
function countParameters(text: string): number {
  const bare = mapSql(text, 'sqlite', (span, kind) => (kind === 'code' ? span : ''))
  if (/;\s*\S/.test(bare) && !/^\s*create\s+(temp\w*\s+)?trigger\b/i.test(bare))
    throw engineError('ENGINE_REFUSED', `one statement at a time, and not ${shown(text)}`)
  return Math.max(0, ...[...bare.matchAll(/\$(\d+)/g)].map(([, position]) => Number(position)))
}

/**
 * Binds integers as `bigint`. Drivers bind every `number` as REAL, which a TEXT or untyped column would store as such.
 */
function bindable(value: unknown): unknown {
  if (typeof value === 'boolean') return BigInt(value)
  if (Number.isSafeInteger(value)) return BigInt(value as number)
  const isKnown =
    value === null || ['number', 'bigint', 'string'].includes(typeof value) || value instanceof Uint8Array
  if (isKnown) return value
  if (value === undefined) return null
  throw engineError('ENGINE_REFUSED', `SQLite takes texts, numbers, bytes and null, not ${shown(value)}`)
}

/** Fails with `ENGINE_URL_INVALID`. */
export function sqlitePathOf(url: string | URL): string {
  const [, path] = /^sqlite:(?:\/\/)?([^:?#]+)$/.exec(normalizeUrl(url)) ?? []
  if (path !== undefined) return resolve(path)
  throw engineError(
    'ENGINE_URL_INVALID',
    `${shown(withoutCredentials(String(url)))} names no file; write for example sqlite:data/orders.db`,
  )
}

/**
 * Resolves `sqlite:FILE` to its path and a function that opens it. The driver is the given one, else `node:sqlite`,
 * else `libsql`. Fails with `ENGINE_URL_INVALID` or `ENGINE_DRIVER_MISSING`.
 */
export async function sqliteOf(
  url: string | URL,
  driver?: SqliteDriver,
): Promise<{ readonly path: string; connect(): SqliteConnection }> {
  const path = sqlitePathOf(url)
  // Drivers report only that the file cannot be opened.
  if (!existsSync(dirname(path)))
    throw engineError(
      'ENGINE_URL_INVALID',
      `${shown(String(url))}: there is no folder ${dirname(path)}; make it first`,
    )
  const Driver = driver ?? driverOfNode() ?? (await loadLibsql())
  return { path, connect: () => new SqliteConnection(Driver, path) }
}

/** Needs Node 22.16: earlier versions do not report which statements return rows. */
function driverOfNode(): SqliteDriver | undefined {
  const sqlite = process.getBuiltinModule?.('node:sqlite') as
    | { readonly DatabaseSync: SqliteDriver; readonly StatementSync: { readonly prototype: object } }
    | undefined
  return sqlite && 'columns' in sqlite.StatementSync.prototype ? sqlite.DatabaseSync : undefined
}
