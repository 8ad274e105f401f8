import { existsSync } from 'node:fs'
import { isFenbuError, shownError, withoutCredentials } from '../../../platform/base/index.ts'
import { engineError, type SqlDialect } from '../../../platform/engines/index.ts'
import { isSocketError, mysqlRows } from '../../../sql/connection/index.ts'
import { mysqlSetup, openMysqlPool } from '../../../sql/connection/mysql/index.ts'
import { openPostgres } from '../../../sql/connection/postgres/index.ts'
import { sqliteOf } from '../../../sql/connection/sqlite/index.ts'
import { Migration, type SessionSource, type TableDefinition } from '../../../sql/index.ts'
import { rowsLeftBehind, type Session, type StoringModule } from '../../../sql/internal.ts'

export interface TableStatus {
  readonly table: string
  readonly state: 'current' | 'missing' | 'outdated' | 'created' | 'upgraded'
}

/** One connection, on which each statement commits by itself. */
interface Connection extends Pick<Session, 'query'> {
  close(): unknown
}

/** Time limit of a statement, and of the attempts to lock one table, in ms. */
const APPLY_MS = 60_000
/** Time that a statement waits for another writer of an SQLite file, in ms. */
const BUSY_MS = 1_000

const MIGRATED = { current: 'current', missing: 'created', outdated: 'upgraded' } as const

/** A database whose tables `fenbu schema` checks, creates and upgrades. */
export class SchemaDatabase {
  readonly #dialect: SqlDialect
  readonly #connection: Connection
  readonly #url: string
  readonly #schema: string | undefined

  private constructor(dialect: SqlDialect, connection: Connection, url: string, schema: string | undefined) {
    this.#dialect = dialect
    this.#connection = connection
    this.#url = withoutCredentials(url)
    this.#schema = schema
  }

  static async open(dialect: SqlDialect, url: string, schema: string | undefined): Promise<SchemaDatabase> {
    return new SchemaDatabase(dialect, await { postgres, mysql, sqlite }[dialect](url), url, schema)
  }

  async statusOf(tables: readonly TableDefinition[]): Promise<readonly TableStatus[]> {
    const plans = await this.#explained(this.#migrationOf(tables, undefined).plan())
    return plans.map(({ table, state }) => ({ table: table.name, state }))
  }

  /** `modules`: the value of `--for`, for the command in an error. */
  async migrate(
    tables: readonly TableDefinition[],
    modules: string | undefined,
  ): Promise<readonly TableStatus[]> {
    const plans = await this.#explained(this.#migrationOf(tables, modules).run())
    return plans.map(({ table, state }) => ({ table: table.name, state: MIGRATED[state] }))
  }

  /** The rows in another schema that new tables of the module would hide. */
  async rowsLeftBehind(module: StoringModule): ReturnType<typeof rowsLeftBehind> {
    if (this.#dialect !== 'postgres') return undefined
    return this.#explained(rowsLeftBehind(this.#connection, this.#schema, module))
  }

  async close(): Promise<void> {
    await this.#connection.close()
  }

  #migrationOf(tables: readonly TableDefinition[], module: string | undefined): Migration {
    const schema = this.#schema && `"${this.#schema}"`
    const use: SessionSource = (work) => work(this.#connection)
    return new Migration({
      dialect: this.#dialect,
      module,
      tables: tables.map((table) => ({ ...table, schema })),
      createsTables: true,
      waitMs: APPLY_MS,
      read: use,
      change: use,
    })
  }

  #explained<Result>(result: Promise<Result>): Promise<Result> {
    return result.catch((cause) => {
      if (isFenbuError(cause)) throw cause
      const code = isSocketError(cause) ? 'ENGINE_UNREACHABLE' : 'ENGINE_REFUSED'
      throw engineError(code, `${this.#url}: ${shownError(cause)}`, { cause })
    })
  }
}

async function postgres(url: string): Promise<Connection> {
  const engine = await openPostgres(url)
  return {
    query: (text, values = []) => engine.query(text, values, { timeoutMs: APPLY_MS }),
    close: () => engine.close(),
  }
}

async function mysql(url: string): Promise<Connection> {
  const pool = await openMysqlPool(url, { connectionLimit: 1 }, mysqlSetup(APPLY_MS))
  return {
    query: async (sql) => mysqlRows((await pool.query({ sql, timeout: APPLY_MS }))[0]),
    close: () => pool.end().catch(() => {}),
  }
}

async function sqlite(url: string): Promise<Connection> {
  const { path, connect } = await sqliteOf(url)
  let connection: ReturnType<typeof connect> | undefined
  return {
    async query<Row>(text: string) {
      // Connecting creates a missing file, which only a change may do.
      if (text.startsWith('select ') && !existsSync(path)) return []
      if (connection === undefined) {
        connection = connect()
        connection.exec(`pragma busy_timeout = ${BUSY_MS}`)
      }
      return connection.query<Row>(text).rows
    },
    close: () => connection?.close(),
  }
}
