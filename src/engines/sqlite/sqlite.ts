import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { normalizeUrl, shown, withoutCredentials } from '../../base/index.ts'
import { loadDriver } from '../driver.ts'
import { engineError } from '../errors.ts'

const DRIVER = { scheme: 'sqlite', name: 'driver', driver: 'libsql' }

interface Statement {
  /** Of a statement that gives no rows, some drivers refuse to ask for them. */
  all(...values: readonly unknown[]): readonly unknown[]
  run(...values: readonly unknown[]): { readonly changes: number | bigint }
  /** Whether it gives rows: drivers tell it in one of two ways. */
  readonly reader?: boolean
  columns?(): readonly unknown[]
  /** Whole numbers come as `bigint`: drivers have one name for it or the other. */
  safeIntegers?(isOn: boolean): unknown
  setReadBigInts?(isOn: boolean): unknown
}

interface DriverConnection {
  exec(text: string): unknown
  prepare(text: string): Statement
  close(): unknown
  /** Whether a transaction is open: drivers have one name for it or the other. */
  readonly inTransaction?: boolean
  readonly isTransaction?: boolean
}

/** What is used of `DatabaseSync` of `node:sqlite`, and of the default exports of `libsql` and `better-sqlite3`. */
export type SqliteDriver = new (path: string) => DriverConnection

/** What a statement gave: rows, and how many there are, or how many it has changed. */
export interface SqliteResult<Row> {
  readonly rows: readonly Row[]
  readonly rowCount: number
}

/** As many as fit into the statements of one application; each takes a few kilobytes. */
const STATEMENTS_MAX = 200

/** How long opening may keep the process waiting, ms. */
const OPEN_MS_MAX = 2_000

/** A connection to an SQLite file. All it does is done when it returns; it waits for nobody. */
export class SqliteConnection {
  readonly path: string
  readonly #connection: DriverConnection
  readonly #statements = new Map<string, Statement>()

  /** What is committed is seen by others at once, and is on disk when the file with the ending `-wal` is synced. */
  constructor(Driver: SqliteDriver, path: string) {
    this.path = path
    this.#connection = new Driver(path)
    // Whoever opens a file first after a crash, or for the first time, has it alone for a moment.
    this.exec(`pragma busy_timeout = ${OPEN_MS_MAX}; pragma synchronous = normal; pragma foreign_keys = on`)
    this.exec('pragma busy_timeout = 0')
  }

  /**
   * One statement; `$1` stands for the first value, `?` for the next one. `hasFixedColumns`: no schema change can alter the
   * columns of its result, so the prepared statement may be cached.
   */
  query<Row>(text: string, values: readonly unknown[] = [], hasFixedColumns = false): SqliteResult<Row> {
    return this.run(text.includes('?') ? numbered(text) : text, values.map(bindable), hasFixedColumns)
  }

  /** The same with values as drivers take them: numbers are fractions, also whole ones; others are of type `bigint`. */
  run<Row>(text: string, values: readonly unknown[], hasFixedColumns = false): SqliteResult<Row> {
    checkStatement(text, values.length)
    const statement = this.#statements.get(text) ?? this.#prepared(text, hasFixedColumns)
    // An object, since the drivers count places in different ways.
    const bound = values.length === 0 ? [] : [Object.fromEntries(values.map((each, i) => [i + 1, each]))]
    if (!givesRows(statement)) return { rows: [], rowCount: Number(statement.run(...bound).changes) }
    statement.safeIntegers?.(true)
    statement.setReadBigInts?.(true)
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

  /** Any number of statements, without values. */
  exec(text: string): void {
    this.#connection.exec(text)
  }

  /** What is not committed is lost. */
  close(): void {
    this.#statements.clear()
    // Some drivers close only once the last statement is forgotten: until then others would wait for its locks.
    if (this.inTransaction) this.exec('rollback')
    this.#connection.close()
  }

  /** Whether a transaction is open. */
  get inTransaction(): boolean {
    const { inTransaction, isTransaction } = this.#connection
    return inTransaction ?? isTransaction!
  }

  #prepared(text: string, hasFixedColumns: boolean): Statement {
    const statement = this.#connection.prepare(text)
    // Of those that give rows, drivers remember the columns, also when the table gets others.
    if (!hasFixedColumns && givesRows(statement)) return statement
    if (this.#statements.size >= STATEMENTS_MAX) this.#statements.clear()
    this.#statements.set(text, statement)
    return statement
  }
}

function givesRows(statement: Statement): boolean {
  return statement.reader ?? statement.columns!().length > 0
}

/** Texts, names in quotes, and comments. */
const QUOTED = /'(?:[^']|'')*'|"(?:[^"]|"")*"|`[^`]*`|\[[^\]]*\]|--.*|\/\*[\s\S]*?\*\//g
const QUOTED_OR_PARAMETER = new RegExp(`${QUOTED.source}|[$?](\\d+)|(\\?)`, 'g')

/** With `$1` for each place. As in SQLite, a plain `?` is the one behind the highest so far. */
function numbered(text: string): string {
  let highest = 0
  return text.replace(QUOTED_OR_PARAMETER, (found, number?: string, plain?: string) => {
    if (number === undefined && plain === undefined) return found
    const position = Number(number ?? highest + 1)
    highest = Math.max(highest, position)
    return `$${position}`
  })
}

/** Drivers leave out further statements without a word, and take null for a value that is missing. */
function checkStatement(text: string, values: number): void {
  const bare = text.replace(QUOTED, '')
  if (/;\s*\S/.test(bare) && !/^\s*create\s+(temp\w*\s+)?trigger\b/i.test(bare))
    throw engineError('ENGINE_REFUSED', `one statement at a time, and not ${shown(text)}`)
  const parameters = Math.max(0, ...[...bare.matchAll(/\$(\d+)/g)].map(([, position]) => Number(position)))
  if (parameters !== values)
    throw engineError(
      'ENGINE_REFUSED',
      `${shown(text)} has places for ${parameters} values, and was given ${values}`,
    )
}

/** Drivers give numbers to the database as fractions, which a column of texts or of any type would keep as such. */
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
 * The path of `sqlite:FILE`, and what opens it: the driver that is given, else that of Node, else the package `libsql`.
 * Fails with `ENGINE_URL_INVALID` or `ENGINE_DRIVER_MISSING`.
 */
export async function sqliteOf(
  url: string | URL,
  driver?: SqliteDriver,
): Promise<{ readonly path: string; connect(): SqliteConnection }> {
  const path = sqlitePathOf(url)
  // Drivers say no more than that they cannot open it.
  if (!existsSync(dirname(path)))
    throw engineError(
      'ENGINE_URL_INVALID',
      `${shown(String(url))}: there is no folder ${dirname(path)}; make it first`,
    )
  const Driver = driver ?? driverOfNode() ?? (await loadDriver(DRIVER, () => import('libsql'))).default
  return { path, connect: () => new SqliteConnection(Driver, path) }
}

/** From Node 22.16 on; before that it does not tell which statements give rows. */
function driverOfNode(): SqliteDriver | undefined {
  const sqlite = process.getBuiltinModule?.('node:sqlite') as
    | { readonly DatabaseSync: SqliteDriver; readonly StatementSync: { readonly prototype: object } }
    | undefined
  return sqlite && 'columns' in sqlite.StatementSync.prototype ? sqlite.DatabaseSync : undefined
}

/** Others write at the moment. */
export function isSqliteBusy(error: unknown): boolean {
  return resultOf(error).startsWith('SQLITE_BUSY')
}

/** Whether the statement surely did nothing. Where the disk failed, nobody knows what is on it. */
export function isSqliteRefusal(error: unknown): boolean {
  return /^SQLITE_(?!IOERR)/.test(resultOf(error))
}

/** The disk has no room, or the file is as large as it may be. */
export function isSqliteFull(error: unknown): boolean {
  return resultOf(error) === 'SQLITE_FULL'
}

/** The disk has failed, or what is on it is no database. */
export function isSqliteBroken(error: unknown): boolean {
  return /^SQLITE_(IOERR|CORRUPT|NOTADB)/.test(resultOf(error))
}

const NAMES: Readonly<Record<number, string>> = {
  5: 'SQLITE_BUSY',
  10: 'SQLITE_IOERR',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  26: 'SQLITE_NOTADB',
}

/** As the manual of SQLite names it; Node gives the number, whose lowest byte is the kind. */
function resultOf(error: unknown): string {
  const { code, errcode } = (error ?? {}) as { readonly code?: unknown; readonly errcode?: unknown }
  if (typeof errcode === 'number') return NAMES[errcode & 0xff] ?? `SQLITE_${errcode}`
  return String(code)
}
