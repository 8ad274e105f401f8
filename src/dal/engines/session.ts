import type { TransactionSettings } from 'kysely'
import { errorMessage, isFenbuError } from '../../platform/base/index.ts'
import { classifySqlError, type SqlErrorKind } from '../../sql/connection/index.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import {
  type DalErrorCode,
  dalError,
  type Flavor,
  type RawValue,
  rulesOf,
  STALE_INSERT,
} from '../core/index.ts'
import type { ReentrantLock } from './lock-wait.ts'
import type { RawResult } from './raw-result.ts'

/** The part of an engine that writes statements. */
export interface EngineSyntax {
  readonly name: Flavor | 'mssql'
  /** The statements that begin a transaction. */
  beginSql(settings: TransactionSettings): readonly string[]
  /** The statements that give an open transaction an idle limit, and that remove it after its end. */
  readonly idleLimitSql?: { readonly set: string; readonly restore?: string }
}

/** A driver's error of any other kind reaches the caller as it is. */
const CODES: Readonly<Partial<Record<SqlErrorKind, DalErrorCode>>> = {
  'duplicate-key': 'DAL_UNIQUE_VIOLATION',
  'foreign-key': 'DAL_FOREIGN_KEY_VIOLATION',
  deadlock: 'DAL_DEADLOCK',
  serialization: 'DAL_DEADLOCK',
  'lock-timeout': 'DAL_TIMEOUT',
  cancelled: 'DAL_TIMEOUT',
  'transaction-aborted': 'DAL_TRANSACTION_ABORTED',
  'connection-lost': 'DAL_CONNECTION_LOST',
}

/** A setting, and its value as SQL. */
export interface Assignment {
  readonly name: string
  readonly literal: string
}

/**
 * `migration` lets one process at a time migrate or rebalance, and `change` lets one apply a schema change to the shards.
 * `kysely` is the lock that Kysely's own dialect for PostgreSQL takes for a migration.
 */
export type SchemaLock = 'migration' | 'change' | 'kysely'

/** Adds to the error of a statement the causes that the session cannot know. */
export interface Explainer {
  explain(error: unknown, kind: SqlErrorKind): unknown
}

/** One connection. It gives driver errors their codes and tracks the state of its transaction. */
export abstract class Session {
  readonly engine: EngineSyntax
  readonly label: string
  isInTransaction = false
  /** The database has aborted the open transaction. */
  isAborted = false
  /** The connection is unusable and does not return to its pool. */
  isLost = false
  /** Each transaction, and each statement outside one, may run on another server connection. */
  isBehindPooler = false
  /** Called once, after the connection has returned to its pool. */
  onRelease: (() => void) | undefined
  /** The transaction over several sessions that this one belongs to. */
  explainer: Explainer | undefined
  /** The server has refused a write, as a demoted primary does. The connection does not return to its pool. */
  protected isOnReadOnlyServer = false
  #hasAskedReadOnly = false
  /** The statement that must follow the end of the open transaction. */
  #restoreSql: string | undefined
  #abandonedWith: Error | undefined
  #isRevoked = false

  constructor(engine: EngineSyntax, label: string) {
    this.engine = engine
    this.label = label
  }

  protected abstract run(statement: Statement, schemaVersion?: number): Promise<RawResult>
  /** Yields at least one result, and none with more than `rows` rows. */
  protected abstract runStream(statement: Statement, rows: number): AsyncIterable<RawResult>
  /** True if the failure of a statement has aborted the whole transaction. */
  protected abstract abortsTransaction(error: unknown, code: DalErrorCode | undefined): boolean
  /** Returns the connection to the driver's pool, or destroys it. */
  protected abstract returnConnection(): void
  /** Asks the server whether a transaction is open, also one that raw SQL has begun. */
  hasOpenTransaction?(): Promise<boolean>
  /** Changes a setting. With `hasLocalSettings` it lasts for an open transaction, and otherwise for the connection. */
  set?(name: string, literal: string): Promise<void>
  /** Takes or releases a lock, by default `migration`. It ends with the process. */
  setMigrationLock?(isHeld: boolean, lock?: SchemaLock): Promise<void>
  /** The lock that Kysely's own adapter takes for a migration. */
  kyselyLock?(): ReentrantLock
  /** The statement with which another session cancels the running statement, or ends this session. */
  interruptSql?(scope: 'statement' | 'session'): string
  /** Closes the connection without waiting for the server, so that its statement fails as after a lost connection. */
  disconnect?(): void

  /** The same object for all sessions on one connection of a pool. */
  get identity(): object {
    return this
  }

  /** The settings that this connection has needed, so that the server prints values as the decoders parse them. */
  get outputStyles(): readonly Assignment[] {
    return []
  }

  /** True if `set` can confine a setting to the open transaction. */
  get hasLocalSettings(): boolean {
    return false
  }

  /** With `schemaVersion`, the statement only reads, and is worth preparing if it recurs until that number changes. */
  async query(statement: Statement, schemaVersion?: number): Promise<RawResult> {
    if (this.#abandonedWith) throw this.#abandonedWith

    try {
      const result = await this.run(statement, schemaVersion)
      // Such an engine accepts a statement again only after a rollback to a savepoint.
      if (this.isAborted && rulesOf(this.engine.name).refusesStatementsAfterError) this.isAborted = false
      return result
    } catch (error) {
      throw this.failure(error)
    }
  }

  release(): void {
    if (this.#isRevoked) return
    const { onRelease } = this
    this.onRelease = undefined
    this.returnConnection()
    onRelease?.()
  }

  /** Gives up on a statement that is still in flight. Later statements fail with `error`, because they would run behind it. */
  abandon(error: Error): void {
    this.isLost = true
    this.#abandonedWith = error
  }

  /** Takes the connection from its holder and closes it, which rolls back. The holder's later statements fail with `error`. */
  revoke(error: Error): void {
    this.abandon(error)
    this.disconnect?.()
    this.release()
    this.#isRevoked = true
  }

  async *stream(statement: Statement, rows: number): AsyncGenerator<RawResult> {
    try {
      yield* this.runStream(statement, rows)
    } catch (error) {
      throw this.failure(error)
    }
  }

  /** Like `stream`, for one that stays unread for as long as the streams of other sources take. */
  streamBesideOthers(statement: Statement, rows: number): AsyncGenerator<RawResult> {
    return this.stream(statement, rows)
  }

  /** The first column of the first row. */
  async scalar(sql: string, ...parameters: readonly unknown[]): Promise<RawValue | undefined> {
    return (await this.query({ sql, parameters })).rows[0]?.[0]
  }

  async begin(settings: TransactionSettings = {}): Promise<void> {
    this.#hasAskedReadOnly = settings.accessMode === 'read only'
    for (const sql of this.engine.beginSql(settings)) await this.query(statementOf(sql))
    this.isInTransaction = true
  }

  /** Makes the server end the open transaction if this process vanishes. It must wait for nothing but this session. */
  async limitIdleTime(): Promise<void> {
    const { idleLimitSql } = this.engine
    if (!idleLimitSql) return
    this.#restoreSql = idleLimitSql.restore
    await this.query(statementOf(idleLimitSql.set))
  }

  async #restoreIdleLimit(): Promise<void> {
    const sql = this.#restoreSql
    this.#restoreSql = undefined
    if (sql !== undefined && !this.isLost)
      await this.query(statementOf(sql)).catch(() => (this.isLost = true))
  }

  async commit(): Promise<void> {
    if (this.isAborted) throw abortedError(this)
    await this.query(statementOf('commit'))
    this.isInTransaction = false
    await this.#restoreIdleLimit()
  }

  /** Never fails: closing the connection also rolls back. */
  async rollback(): Promise<void> {
    if (this.isInTransaction && !this.isLost)
      await this.query(statementOf('rollback')).catch(() => {
        this.isLost = true
      })
    this.isInTransaction = false
    this.isAborted = false
    await this.#restoreIdleLimit()
  }

  async savepoint(command: SavepointCommand, name: string): Promise<void> {
    await this.query(statementOf(savepointSql(this.engine, command, name)))
  }

  /** Runs statements so that all take effect or none, within the open transaction or in a new one. */
  async atomically<Result>(action: () => Promise<Result>): Promise<Result> {
    const isNested = this.isInTransaction
    await (isNested ? this.savepoint('create', 'fenbu_atomic') : this.begin())

    try {
      const result = await action()
      await (isNested ? this.savepoint('release', 'fenbu_atomic') : this.commit())
      return result
    } catch (error) {
      if (!isNested) await this.rollback()
      else await this.savepoint('rollback', 'fenbu_atomic').catch(() => (this.isAborted = true))
      throw error
    }
  }

  /** Notes what a failed statement means for the session, and returns the error for the caller. */
  protected failure(error: unknown): unknown {
    const kind = isFenbuError(error) ? 'other' : classifySqlError(this.engine.name, error)
    const code = errorMessage(error) === STALE_INSERT ? 'DAL_LAYOUT_MISMATCH' : CODES[kind]

    const isReadOnlyByRequest = this.isInTransaction && this.#hasAskedReadOnly
    if (kind === 'read-only' && !isReadOnlyByRequest) this.isOnReadOnlyServer = true
    if (code === 'DAL_CONNECTION_LOST') this.isLost = true
    if (this.isInTransaction && (this.isLost || this.abortsTransaction(error, code))) this.isAborted = true

    // The stack of a driver's error ends at its socket; this adds the caller.
    if (!code && error instanceof Error && !isFenbuError(error))
      error.stack += new Error().stack!.replace(/^.*/, '')

    const reported = code ? dalError(code, `${this.label}: ${errorMessage(error)}`, { cause: error }) : error
    return this.explainer ? this.explainer.explain(reported, kind) : reported
  }
}

export type SavepointCommand = 'create' | 'rollback' | 'release'

export function savepointSql(
  { name: engine }: EngineSyntax,
  command: SavepointCommand,
  name: string,
): string {
  const release = rulesOf(engine).releaseKeywords
  const keywords = { create: 'savepoint', rollback: 'rollback to', release }[command]
  return `${keywords} ${quoted(engine, name)}`
}

export function quoted(engine: EngineSyntax['name'], name: string): string {
  const quote = rulesOf(engine).identifierQuote
  return `${quote}${name.replaceAll(quote, quote + quote)}${quote}`
}

export function abortedError({ label }: Session): Error {
  const message = `an earlier error has aborted the transaction in ${label}; roll it back and retry it`
  return dalError('DAL_TRANSACTION_ABORTED', message)
}
