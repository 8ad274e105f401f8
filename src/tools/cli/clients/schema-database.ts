import { existsSync } from 'node:fs'
import { isFenbuError, shownError, withoutCredentials } from '../../../platform/base/index.ts'
import {
  engineError,
  isSocketError,
  mysqlRows,
  mysqlStatement,
  type SqlDialect,
} from '../../../platform/engines/index.ts'
import { mysqlSetup, openMysqlPool } from '../../../platform/engines/mysql/index.ts'
import { openPostgres } from '../../../platform/engines/postgres/index.ts'
import { sqliteOf } from '../../../platform/engines/sqlite/index.ts'
import type { TableDefinition } from '../../../platform/sql/index.ts'
import { createSchemaSql, creationLock, upgradeSql, warningOfWait } from '../../../platform/sql/index.ts'

export interface TableStatus {
  readonly table: string
  readonly state: 'current' | 'missing' | 'outdated' | 'created' | 'upgraded'
}

interface Connection {
  /** Empty if the table is missing. */
  columnsOf(table: TableDefinition): Promise<readonly { readonly name: string }[]>
  /** Runs the statements, in one transaction where DDL is transactional. */
  apply(statements: readonly string[]): Promise<unknown>
  close(): unknown
}

/** Time limit of the statements for one table, in ms. An upgrade waits for the transactions that use it. */
const APPLY_MS = 60_000

/** A database whose tables `fenbu schema` checks and creates. */
export class SchemaDatabase {
  readonly #connection: Connection
  readonly #url: string

  private constructor(connection: Connection, url: string) {
    this.#connection = connection
    this.#url = withoutCredentials(url)
  }

  static async open(dialect: SqlDialect, url: string, schema: string | undefined): Promise<SchemaDatabase> {
    return new SchemaDatabase(await { postgres, mysql, sqlite }[dialect](url, schema), url)
  }

  async statusOf(table: TableDefinition): Promise<TableStatus> {
    return { table: table.name, state: (await this.#plan(table)).state }
  }

  /** Leaves a current table alone: even `if not exists` would wait for its locks. */
  async migrate(table: TableDefinition): Promise<TableStatus> {
    const { state, statements } = await this.#plan(table)
    if (state === 'current') return { table: table.name, state }
    const holder = 'another transaction that holds the creation lock, or uses the table'
    await this.#explained(
      warningOfWait(this.#connection.apply(statements), `the migration of ${table.name}`, holder),
    )
    return { table: table.name, state: state === 'missing' ? 'created' : 'upgraded' }
  }

  async close(): Promise<void> {
    await this.#connection.close()
  }

  async #plan(
    table: TableDefinition,
  ): Promise<{ state: TableStatus['state']; statements: readonly string[] }> {
    const columns = (await this.#explained(this.#connection.columnsOf(table))).map(({ name }) => name)
    if (columns.length === 0) return { state: 'missing', statements: table.create }
    const statements = upgradeSql(table.name, table.upgrades ?? [], columns)
    return { state: statements.length > 0 ? 'outdated' : 'current', statements }
  }

  #explained<Result>(result: Promise<Result>): Promise<Result> {
    return result.catch((cause) => {
      if (isFenbuError(cause)) throw cause
      const code = isSocketError(cause) ? 'ENGINE_UNREACHABLE' : 'ENGINE_REFUSED'
      throw engineError(code, `${this.#url}: ${shownError(cause)}`, { cause })
    })
  }
}

async function postgres(url: string, schema: string | undefined): Promise<Connection> {
  const engine = await openPostgres(url)
  const enterSchema =
    schema === undefined
      ? []
      : [createSchemaSql(schema), `select set_config('search_path', '"${schema}"', true)`]
  return {
    columnsOf({ name, isOnePerDatabase }) {
      const inPlace = isOnePerDatabase ? `relpersistence <> 't'` : 'pg_table_is_visible(pg_class.oid)'
      const text = `select attname::text as name from pg_class
join pg_namespace on pg_namespace.oid = relnamespace join pg_attribute on attrelid = pg_class.oid
where relname = $1 and not attisdropped and ${schema === undefined ? inPlace : `nspname = '${schema}'`}`
      return engine.query(text, [name])
    },
    // The statements of one message are one transaction. The lock serialises concurrent migrations.
    apply: (statements) =>
      engine.query(
        [`select ${creationLock('fenbu_schema')}`, ...enterSchema, ...statements].join(';\n'),
        [],
        { timeoutMs: APPLY_MS },
      ),
    close: () => engine.close(),
  }
}

async function mysql(url: string): Promise<Connection> {
  const pool = await openMysqlPool(url, { connectionLimit: 1 }, mysqlSetup(APPLY_MS))
  const text =
    'select column_name as name from information_schema.columns where table_schema = database() and table_name = $1'
  return {
    columnsOf: async ({ name }) => mysqlRows((await pool.query(mysqlStatement(text, [name])))[0]),
    async apply(statements) {
      for (const sql of statements) await pool.query({ sql, timeout: APPLY_MS })
    },
    close: () => pool.end().catch(() => {}),
  }
}

async function sqlite(url: string): Promise<Connection> {
  const { path, connect } = await sqliteOf(url)
  let connection: ReturnType<typeof connect> | undefined
  // Connecting creates a missing file, which only `apply` may do.
  const connected = (): ReturnType<typeof connect> => {
    if (connection === undefined) {
      connection = connect()
      connection.exec(`pragma busy_timeout = ${APPLY_MS}`)
    }
    return connection
  }
  const text = 'select name from pragma_table_info($1)'
  return {
    columnsOf: async ({ name }) =>
      existsSync(path) ? connected().query<{ name: string }>(text, [name]).rows : [],
    apply: async (statements) => connected().exec(['begin immediate', ...statements, 'commit'].join(';\n')),
    close: () => connection?.close(),
  }
}
