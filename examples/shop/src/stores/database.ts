import { type DatabaseHandle, openSqlite, type Transaction } from 'fenbu/transaction'
import type { Connection } from 'mysql2/promise'
import { isMariaDb } from '../run/engines.ts'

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
  /** Returns its branch in the transaction. */
  within(tx: Transaction): Promise<Statements>
  /** Product name and version. */
  version(): Promise<string>
  close(): Promise<void>
}

/** Pool size per database and process. */
export const CONNECTIONS_MAX = 8

/** Opens a database. A run has its own SQLite files, or its own schemas on a server. */
export function openDatabase(url: string, schema: string): Promise<Database> {
  if (isFile(url)) return openFile(url)
  return isMariaDb(url) ? openMariaDb(url, schema) : openPostgres(url, schema)
}

/** Creates the schema. Call it before the database is first opened. */
export async function createSchema(url: string, schema: string): Promise<void> {
  if (isFile(url)) return
  const [server, text] = isMariaDb(url)
    ? [await openMariaDb(url, ''), `create schema if not exists \`${schema}\` collate utf8mb4_bin`]
    : [await openPostgres(url, schema), `create schema if not exists "${schema}"`]
  await server.query(text).finally(() => server.close())
}

/** URL of the decision log: the orders database, or a file beside it for SQLite. */
export function decisionLogUrl(orders: string, schema: string): string {
  return isFile(orders) ? `${orders}-decisions` : withSearchPath(orders, schema)
}

/** The URL that selects the schema on a server. */
export function withSchema(url: string, schema: string): string {
  if (isFile(url)) return url
  if (!isMariaDb(url)) return withSearchPath(url, schema)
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
    query: (text, values) => file.query(text, values),
    within: (tx) => tx.use(file),
    version: async () => `SQLite ${await versionOf(file, 'sqlite_version()')}`,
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
    query: (text, values) => statements.query(text, values),
    within: async (tx) => (await tx.use(pool)) as Statements,
    version: async () => `PostgreSQL ${await versionOf(statements, `current_setting('server_version')`)}`,
    close: () => pool.end(),
  }
}

export function withSearchPath(url: string, schema: string): string {
  const own = new URL(url)
  own.searchParams.set('options', `-c search_path="${schema}"`)
  return own.href
}

async function openMariaDb(url: string, schema: string): Promise<Database> {
  const { createPool } = await import('mysql2/promise')
  const pool = createPool({ uri: withSchema(url, schema), connectionLimit: CONNECTIONS_MAX })
  return {
    handle: pool,
    ...numbered(pool),
    within: async (tx) => numbered(await tx.use(pool)),
    async version() {
      const version = await versionOf(numbered(pool), 'version()')
      // MySQL reports only its number.
      return version.includes('MariaDB') ? version : `MySQL ${version}`
    },
    close: () => pool.end(),
  }
}

/** Translates `$n` placeholders to MariaDB's positional `?`. */
function numbered(connection: Pick<Connection, 'query'>): Statements {
  return {
    async query<Row>(text: string, values: readonly unknown[] = []) {
      const positional = [...text.matchAll(/\$(\d+)/g)].map(([, position]) => values[Number(position) - 1])
      const [result] = await connection.query(text.replace(/\$\d+/g, '?'), positional)
      return Array.isArray(result)
        ? { rows: result as Row[], rowCount: result.length }
        : { rows: [], rowCount: result.affectedRows }
    },
  }
}

async function versionOf(database: Statements, expression: string): Promise<string> {
  return (await database.query<{ version: string }>(`select ${expression} as version`)).rows[0]!.version
}
