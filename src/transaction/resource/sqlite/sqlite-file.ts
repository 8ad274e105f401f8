import { type AsyncClosable, shownError, toPromise, toWaiter } from '../../../platform/base/index.ts'
import type { ClientObserver, CurrentCheck } from '../../../sql/clients/internal.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import {
  type SqliteConnection,
  type SqliteDriver,
  type SqliteResult,
  sqliteObstacles,
  sqliteOf,
} from '../../../sql/connection/sqlite/index.ts'
import { txError } from '../../../sql/internal.ts'
import { Busy, FileParticipant, type PreparedStore } from '../../core/index.ts'
import { onDisk } from './disk.ts'
import { type FileWorld, NODE_FILE_WORLD } from './file-world.ts'
import { redo } from './redo.ts'
import { isHeldError, PREPARED, queryUnlessSchemaLocked } from './schema.ts'
import { SqliteWriter } from './writer.ts'

/** Runs statements on an SQLite file, with an interface like that of `pg`. */
export interface SqliteClient {
  /**
   * Runs one statement. `$1` is the first value, and `?` the next one. `rowCount` counts the rows returned or changed.
   * Integers are returned as `number` if that is exact, and otherwise as `bigint`.
   */
  // biome-ignore lint/suspicious/noExplicitAny: rows are what the statement asks for.
  query<Row = any>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>>
}

/** An SQLite file that can take part in transactions. */
export interface SqliteDatabase extends SqliteClient, AsyncClosable {
  readonly path: string
}

const WAIT_MS = 5_000
const POLL_MS = 1

/**
 * Opens or creates the file of a URL such as `sqlite:data/orders.db`. It uses `node:sqlite` on Node 22.16 and later,
 * and otherwise the package `libsql`. `driver` selects a compatible class, such as `Database` of `better-sqlite3`.
 *
 * Fails with `ENGINE_URL_INVALID`, `ENGINE_DRIVER_MISSING`, `TX_DISK_FULL` or `TX_FILE_FAILED`.
 */
export async function openSqlite(
  url: string | URL,
  options: {
    /**
     * The class that opens the file. Default: that of `node:sqlite`, or before Node 22.16 that of `libsql`.
     */
    readonly driver?: SqliteDriver
  } = {},
): Promise<SqliteFile> {
  const { path, connect } = await sqliteOf(url, options?.driver || undefined)
  const file = new SqliteFile(path, connect, NODE_FILE_WORLD)
  try {
    await file.make(PREPARED)
    return file
  } catch (error) {
    await file.close()
    throw error
  }
}

/** An open SQLite file. It connects the `FileParticipant` of `core/` to two connections and to the WAL file. */
export class SqliteFile implements SqliteDatabase {
  readonly path: string
  readonly participant: FileParticipant<string>
  readonly world: FileWorld
  readonly writer: SqliteWriter
  /** The connection for autocommit statements. Branches use that of `writer`. */
  readonly #connection: SqliteConnection
  #checksForeignKeys = true
  readonly #wal: ReturnType<FileWorld['walOf']>
  #currentCheck: CurrentCheck | undefined

  /** @internal */
  readonly observer: ClientObserver = {
    target: this,
    start: (currentCheck) => {
      this.#currentCheck = currentCheck
      return () => (this.#currentCheck = undefined)
    },
  }

  constructor(path: string, connect: () => SqliteConnection, world: FileWorld) {
    this.world = world
    this.path = path
    this.writer = new SqliteWriter(path, connect)
    this.#connection = onDisk(path, connect)
    this.#wal = world.walOf(path)
    this.participant = new FileParticipant({
      clock: world.clock,
      timers: world.timers,
      waitMs: WAIT_MS,
      pollMs: POLL_MS,
      writer: this.writer,
      attempt: (statements) => attempt(path, statements),
      withPrepared: (action) => this.#transaction(false, (connection) => action(preparedStoreOf(connection))),
      sync: (waiter) => toWaiter(waiter, this.sync()),
      conflict: (waitedMs, busy) => conflict(path, waitedMs, busy),
    })
  }

  /** Creates fenbu's own tables if absent. */
  make(schema: string): Promise<void> {
    return this.#retryWhileBusy((connection) => connection.exec(`pragma journal_mode = wal; ${schema}`))
  }

  query<Row>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>> {
    const refusal = this.#currentCheck?.()?.(text)
    return refusal ? Promise.reject(refusal) : this.ownQuery(text, values)
  }

  /** Like `query`, for fenbu's own statements, which may write while the function of a transaction runs. */
  async ownQuery<Row>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>> {
    if (/foreign_key/i.test(text)) this.#checkForeignKeys(true)
    if (/^\s*(select|pragma)\b/i.test(text))
      return this.#retryWhileBusy((connection) => connection.query<Row>(text, values))
    const change = () =>
      this.#transaction(true, (connection) => queryUnlessSchemaLocked<Row>(connection, text, values))
    return toPromise((waiter) => this.participant.change(change, waiter))
  }

  /** Objects in the file that prevent two-phase commit. */
  get obstacles(): readonly string[] {
    return sqliteObstacles(this.#connection)
  }

  /** Undefined unless the file was removed or replaced since it was opened. */
  get loss(): Error | undefined {
    return this.#wal.loss
  }

  /** Resolves when all earlier commits are on disk. */
  sync(): Promise<void> {
    return this.#wal.sync()
  }

  /** Runs one transaction once the file is free, without foreign key checks. It is durable after `sync`. */
  write<Result>(action: (connection: SqliteConnection) => Result): Promise<Result> {
    return this.#retryWhileBusy(() => this.#transaction(false, action))
  }

  async close(): Promise<void> {
    this.writer.close()
    await this.#wal.close()
    this.#connection.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #transaction<Result>(checksForeignKeys: boolean, action: (connection: SqliteConnection) => Result): Result {
    this.#checkForeignKeys(checksForeignKeys)
    return inImmediateTransaction(this.#connection, action)
  }

  /** Changes the setting only when it must, because SQLite then compiles all statements of the connection again. */
  #checkForeignKeys(isOn: boolean): void {
    if (isOn !== this.#checksForeignKeys) this.#connection.exec(`pragma foreign_keys = ${isOn}`)
    this.#checksForeignKeys = isOn
  }

  #retryWhileBusy<Result>(action: (connection: SqliteConnection) => Result): Promise<Result> {
    return toPromise((waiter) => this.participant.retryWhileBusy(() => action(this.#connection), waiter))
  }
}

function preparedStoreOf(connection: SqliteConnection): PreparedStore<string> {
  const remove = 'delete from fenbu_prepared where gid = $1 returning redo'
  return {
    remove: (gid) => connection.query<{ redo: string }>(remove, [gid]).rows[0]?.redo,
    redo: (text) => redo(connection, text),
  }
}

/** Runs a synchronous transaction. It takes the write lock first, so it cannot become busy halfway. */
function inImmediateTransaction<Result>(
  connection: SqliteConnection,
  action: (connection: SqliteConnection) => Result,
): Result {
  connection.exec('begin immediate')
  try {
    const result = action(connection)
    connection.exec('commit')
    return result
  } finally {
    if (connection.inTransaction) connection.exec('rollback')
  }
}

function attempt<Result>(path: string, statements: () => Result): Result | Busy {
  try {
    return onDisk(path, statements)
  } catch (error) {
    if (classifySqlError('sqlite', error) === 'lock-timeout' || isHeldError(error)) return new Busy(error)
    throw error
  }
}

function conflict(path: string, waitedMs: number, busy: Busy | undefined): Error {
  if (busy === undefined) {
    const text = `other transactions of this process have locked ${path} for ${waitedMs} ms`
    return txError('TX_CONFLICT', text)
  }
  const { cause } = busy
  const text = `another writer has locked ${path} for too long (within a transaction, write through the result of tx.use): ${shownError(cause)}`
  return txError('TX_CONFLICT', text, { cause })
}
