// SQL Server, through Kysely's own driver for `tedious`. Experimental: CI has no SQL Server.
import type { DatabaseConnection, MssqlDialectConfig, QueryResult, TransactionSettings } from 'kysely'
import { CompiledQuery, MssqlAdapter, MssqlDriver, MssqlIntrospector } from 'kysely'
import { openMssql } from '../../sql/connection/index.ts'
import { compileMssql } from '../compile/mssql-compiler.ts'
import type { Statement } from '../compile/template.ts'
import { type DalErrorCode, dalError, type RawRow } from '../core/index.ts'
import type { Engine } from './engine.ts'
import type { RawResult } from './raw-result.ts'
import { abortedError, type SavepointCommand, Session } from './session.ts'
import { scalarParameter } from './values.ts'

export class MssqlSession extends Session {
  readonly #driver: MssqlDriver
  readonly #connection: DatabaseConnection
  readonly #prefix: string
  /** The open savepoints, oldest first, each with its name on the server. */
  #savepoints: { readonly name: string; readonly id: string }[] = []
  #savepointCount = 0

  constructor(
    driver: MssqlDriver,
    connection: DatabaseConnection,
    label: string,
    lockTimeoutMs: number | undefined,
  ) {
    super(mssql, label)
    this.#driver = driver
    this.#connection = connection
    // A setting lasts only for the sp_executesql call that makes it.
    this.#prefix = lockTimeoutMs === undefined ? '' : `set lock_timeout ${lockTimeoutMs}; `
  }

  protected async run(statement: Statement): Promise<RawResult> {
    const pending = this.#connection.executeQuery<object>(this.#compiled(statement))
    return resultOf(await pending.catch((error) => this.#rethrow(error)))
  }

  protected async *runStream(statement: Statement, rows: number): AsyncGenerator<RawResult> {
    const results = this.#connection.streamQuery<object>(this.#compiled(statement), rows)
    try {
      for await (const result of results) yield resultOf(result)
    } catch (error) {
      await this.#rethrow(error)
    }
  }

  override async begin(settings: TransactionSettings = {}): Promise<void> {
    if (settings.accessMode === 'read only')
      throw dalError('DAL_UNSUPPORTED', 'SQL Server has no read-only transactions; omit setAccessMode')
    await this.#call(this.#driver.beginTransaction(this.#connection as never, settings))
    this.#savepoints = []
    this.isInTransaction = true
  }

  override async commit(): Promise<void> {
    if (this.isAborted) throw abortedError(this)
    await this.#call(this.#driver.commitTransaction(this.#connection as never))
    this.isInTransaction = false
  }

  /** The server refuses the rollback if it has already rolled back, as after a deadlock. */
  override async rollback(): Promise<void> {
    if (this.isInTransaction)
      await this.#driver.rollbackTransaction(this.#connection as never).catch(() => {})
    this.isInTransaction = false
    this.isAborted = false
  }

  /**
   * SQL Server limits a name to 32 characters and cannot release a savepoint, so a released one would hide an older one of the
   * same name. Each savepoint therefore gets a generated name.
   */
  override async savepoint(command: SavepointCommand, name: string): Promise<void> {
    if (command !== 'create') {
      const at = this.#savepoints.findLastIndex((each) => each.name === name)
      if (at < 0) throw dalError('DAL_UNSUPPORTED', `${this.label} has no savepoint ${name}; create it first`)
      const { id } = this.#savepoints.splice(at)[0]!
      if (command === 'release') return
      await this.#call(this.#driver.rollbackToSavepoint(this.#connection as never, id))
    }
    // Also after a rollback, so that the caller can roll back to it again.
    const id = `fenbu_${++this.#savepointCount}`
    await this.#call(this.#driver.savepoint(this.#connection as never, id))
    this.#savepoints.push({ name, id })
  }

  /** Of several errors of one request, the first is the cause. Kysely's driver passes those of a statement as an array. */
  protected override failure(error: unknown): unknown {
    const errors = error instanceof AggregateError ? error.errors : error
    return super.failure(Array.isArray(errors) ? errors[0] : error)
  }

  protected abortsTransaction(_error: unknown, code: DalErrorCode | undefined): boolean {
    return code === 'DAL_DEADLOCK'
  }

  protected returnConnection(): void {
    void this.#driver.releaseConnection(this.#connection as never)
  }

  /** Some errors roll back the whole transaction, after which each further statement would commit by itself. */
  async #rethrow(error: unknown): Promise<never> {
    if (this.isInTransaction)
      this.isAborted ||= await this.#connection
        .executeQuery<{ depth: number }>(CompiledQuery.raw('select @@trancount as depth'))
        .then(({ rows }) => !rows[0]?.depth)
        .catch(() => true)
    throw error
  }

  #call(pending: Promise<void>): Promise<void> {
    return pending.catch((error) => Promise.reject(this.failure(error)))
  }

  /** Dates go as text: the driver would send them as `datetime`, which is exact only to 3 ms. It takes bytes only as a `Buffer`. */
  #compiled({ sql, parameters }: Statement): CompiledQuery {
    const prefix = /^\s*(?:select|insert|update|delete|merge|with)\b/i.test(sql) ? this.#prefix : ''
    return CompiledQuery.raw(
      prefix + sql,
      parameters.map((each) => (each instanceof Uint8Array ? Buffer.from(each) : scalarParameter(each))),
    )
  }
}

/** The driver has decoded the values already. */
function resultOf({ rows, ...counts }: QueryResult<object>): RawResult {
  const columns = Object.keys(rows[0] ?? {}).map(
    (name) => ({ name, type: 'other', decode: undefined }) as const,
  )
  return { ...counts, columns, rows: rows.map((row) => Object.values(row) as RawRow) }
}

/**
 * Support for SQL Server is experimental.
 */
export const mssql: Engine = {
  name: 'mssql',
  compile: compileMssql,
  createAdapter: () => Object.create(new MssqlAdapter(), { supportsReturning: { value: true } }),
  createIntrospector: (db) => new MssqlIntrospector(db),
  beginSql: () => ['begin transaction'],

  async openPool(url, { label, size, connectTimeoutMs, lockTimeoutMs }) {
    const { tarn, tedious, connect } = await openMssql(url, connectTimeoutMs)
    const options = { min: 0, max: size, acquireTimeoutMillis: connectTimeoutMs, propagateCreateError: true }
    const config = { tarn: { ...tarn, options }, tedious: { ...tedious, connectionFactory: connect } }
    const driver = new MssqlDriver(config as MssqlDialectConfig)
    return {
      acquire: async () => new MssqlSession(driver, await driver.acquireConnection(), label, lockTimeoutMs),
      close: () => driver.destroy(),
    }
  },
}
