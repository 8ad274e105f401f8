import { type DatabaseHandle, openSqlite, type Transaction } from 'fenbu/transaction'
import type { Connection } from 'mysql2/promise'
import { isMySql } from '../run/engines.ts'
import { type Dialect, MYSQL, POSTGRES, SQLITE } from './dialect.ts'

/** Runs a statement; `$1` stands for the first value. */
export interface Statements {
  query<Row>(
    text: string,
    values?: readonly unknown[],
  ): Promise<{ readonly rows: readonly Row[]; readonly rowCount: number }>
}

/** One database behind a dialect-independent interface. */
export interface Database extends Statements {
  /** The handle by which `fenbu/transaction` identifies it. */
  readonly handle: DatabaseHandle
  readonly dialect: Dialect
  /** Returns its branch in the transaction. */
  within(tx: Transaction): Promise<Statements>
  close(): Promise<void>
}

/** Pool size per database and process. */
export const CONNECTIONS_MAX = 8

/** Opens a database. A run has its own SQLite files, or its own schemas on a server. */
export function openDatabase(url: string, schema: string): Promise<Database> {
  if (isFile(url)) return openFile(url)
  return isMySql(url) ? openMySql(url, schema) : openPostgres(url, schema)
}

/** Creates the schema. Call it before the database is first opened. */
export async function createSchema(url: string, schema: string): Promise<void> {
  if (isFile(url)) return
  const [server, text] = isMySql(url)
    ? [await openMySql(url, ''), `create schema if not exists \`${schema}\` collate utf8mb4_bin`]
    : [await openPostgres(url, schema), `create schema if not exists "${schema}"`]
  await server.query(text).finally(() => server.close())
}

/** URL of the decision log: the orders database, or a file beside it for SQLite. */
export function decisionLogUrl(orders: string, schema: string): string {
  return isFile(orders) ? `${orders}-decisions` : withSchema(orders, schema)
}

/** The URL that selects the schema on a server. */
export function withSchema(url: string, schema: string): string {
  if (isFile(url)) return url
  if (!isMySql(url)) return withSearchPath(url, schema)
  const own = new URL(url)
  own.pathname = `/${schema}`
  return own.href
}

function isFile(url: string): boolean {
  return url.startsWith('sqlite:')
}

async function openFile(url: string): Promise<Database> {
  const file = await openSqlite(url)
  return {
    handle: file,
    dialect: SQLITE,
    query: (text, values) => file.query(text, values),
    within: (tx) => tx.use(file),
    close: () => file.close(),
  }
}

async function openPostgres(url: string, schema: string): Promise<Database> {
  const { default: pg } = await import('pg')
  const pool = new pg.Pool({ connectionString: withSearchPath(url, schema), max: CONNECTIONS_MAX })
  // The pool replaces an idle connection that fails.
  pool.on('error', () => undefined)
  const statements = pool as Statements
  return {
    handle: pool,
    dialect: POSTGRES,
    query: (text, values) => statements.query(text, values),
    within: async (tx) => (await tx.use(pool)) as Statements,
    close: () => pool.end(),
  }
}

function withSearchPath(url: string, schema: string): string {
  const own = new URL(url)
  own.searchParams.set('options', `-c search_path="${schema}"`)
  return own.href
}

async function openMySql(url: string, schema: string): Promise<Database> {
  const { createPool } = await import('mysql2/promise')
  const pool = createPool({ uri: withSchema(url, schema), connectionLimit: CONNECTIONS_MAX })
  return {
    handle: pool,
    dialect: MYSQL,
    ...mySqlStatements(pool),
    within: async (tx) => mySqlStatements(await tx.use(pool)),
    close: () => pool.end(),
  }
}

function mySqlStatements(connection: Pick<Connection, 'query'>): Statements {
  return {
    async query<Row>(text: string, values: readonly unknown[] = []) {
      const [result] = await connection.query(...MYSQL.bind(text, values))
      return Array.isArray(result)
        ? { rows: result as Row[], rowCount: result.length }
        : { rows: [], rowCount: result.affectedRows }
    },
  }
}

/** Product name and version. */
export async function versionOf(database: Database): Promise<string> {
  const { rows } = await database.query<{ version: string }>(`select ${database.dialect.version} as version`)
  return rows[0]!.version
}
