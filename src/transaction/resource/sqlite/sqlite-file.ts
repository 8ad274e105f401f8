import { type AsyncClosable, shownError } from '../../../base/index.ts'
import {
  isSqliteBusy,
  type SqliteConnection,
  type SqliteDriver,
  type SqliteResult,
  sqliteObstacles,
  sqliteOf,
} from '../../../engines/index.ts'
import { Busy, FileParticipant, type PreparedStore } from '../../core/index.ts'
import { txError } from '../../errors.ts'
import { toPromise, toWaiter } from '../../waiters.ts'
import { onDisk } from './disk.ts'
import { type FileWorld, NODE_FILE_WORLD } from './file-world.ts'
import { redo } from './redo.ts'
import { isHeldError, PREPARED, queryUnlessSchemaLocked } from './schema.ts'
import { SqliteWriter } from './writer.ts'

/** Statements on an SQLite file, in the manner of the package `pg`. */
export interface SqliteClient {
  /**
   * One statement; `$1` stands for the first value, `?` for the next one. `rowCount` is how many rows it gave, or how
   * many it changed. Whole numbers come as `number` where that is exact, else as `bigint`.
   */
  // biome-ignore lint/suspicious/noExplicitAny: rows are what the statement asks for.
  query<Row = any>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>>
}

/** An SQLite file that can take part in transactions. */
export interface SqliteDatabase extends SqliteClient, AsyncClosable {
  readonly path: string
}

const WAIT_MS = 5_000
const POLL_MS = 2

/**
 * Opens the file of a URL such as `sqlite:data/orders.db`, or makes it. It is read and written by the driver that Node has
 * from 22.16 on, else by the package `libsql`; or give a class that works the same way: `Database` of `better-sqlite3`.
 *
 * Fails with `ENGINE_URL_INVALID`, `ENGINE_DRIVER_MISSING`, `TX_DISK_FULL` or `TX_FILE_FAILED`.
 */
export async function openSqlite(
  url: string | URL,
  { driver }: { readonly driver?: SqliteDriver } = {},
): Promise<SqliteFile> {
  const { path, connect } = await sqliteOf(url, driver)
  const file = new SqliteFile(path, connect, NODE_FILE_WORLD)
  try {
    await file.make(PREPARED)
    return file
  } catch (error) {
    await file.close()
    throw error
  }
}

export class SqliteFile implements SqliteDatabase {
  readonly path: string
  readonly participant: FileParticipant<string>
  readonly world: FileWorld
  readonly writer: SqliteWriter
  /** For all that is done at once, beside the transaction that is under way. */
  readonly #connection: SqliteConnection
  readonly #wal: ReturnType<FileWorld['walOf']>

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
      withPrepared: (action) =>
        withoutForeignKeys(this.#connection, (connection) => action(preparedStoreOf(connection))),
      sync: (waiter) => toWaiter(waiter, this.sync()),
      conflict: (waitedMs, busy) => conflict(path, waitedMs, busy),
    })
  }

  /** Tables of ours, unless they are there. */
  make(schema: string): Promise<void> {
    return this.#retryWhileBusy((connection) => connection.exec(`pragma journal_mode = wal; ${schema}`))
  }

  async query<Row>(text: string, values?: readonly unknown[]): Promise<SqliteResult<Row>> {
    if (/^\s*(select|pragma)\b/i.test(text))
      return this.#retryWhileBusy((connection) => connection.query<Row>(text, values))
    const change = () =>
      inImmediateTransaction(this.#connection, (connection) =>
        queryUnlessSchemaLocked<Row>(connection, text, values),
      )
    return toPromise((waiter) => this.participant.change(change, waiter))
  }

  /** What it has that keeps it from taking part with others. */
  get obstacles(): readonly string[] {
    return sqliteObstacles(this.#connection)
  }

  /** Undefined unless it was removed or replaced since it was opened. */
  get loss(): Error | undefined {
    return this.#wal.loss
  }

  /** Resolves when all that was committed before is on disk. */
  sync(): Promise<void> {
    return this.#wal.sync()
  }

  /**
   * One transaction, as soon as others leave a moment for it; it is on disk after `sync`. Its foreign keys were checked by
   * whoever wanted it first.
   */
  write<Result>(action: (connection: SqliteConnection) => Result): Promise<Result> {
    return this.#retryWhileBusy((connection) => withoutForeignKeys(connection, action))
  }

  async close(): Promise<void> {
    this.writer.close()
    await this.#wal.close()
    this.#connection.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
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

function withoutForeignKeys<Result>(
  connection: SqliteConnection,
  action: (connection: SqliteConnection) => Result,
): Result {
  connection.exec('pragma foreign_keys = off')
  try {
    return inImmediateTransaction(connection, action)
  } finally {
    connection.exec('pragma foreign_keys = on')
  }
}

/** A transaction that has nothing to wait for within. It asks for the file first: then nothing is left half done. */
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
    if (isSqliteBusy(error) || isHeldError(error)) return new Busy(error)
    throw error
  }
}

function conflict(path: string, waitedMs: number, busy: Busy | undefined): Error {
  if (busy === undefined) {
    const text = `others in this process have kept ${path} for ${waitedMs} ms`
    return txError('TX_CONFLICT', text)
  }
  const { cause } = busy
  const text = `others have kept ${path} for too long (within a transaction, write through what tx.use gives): ${shownError(cause)}`
  return txError('TX_CONFLICT', text, { cause })
}
