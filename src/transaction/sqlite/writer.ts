import type { SqliteConnection, SqliteResult } from '../../engines/index.ts'
import { type FileWriter, Taken } from '../core/index.ts'
import { txError } from '../errors.ts'
import { onDisk } from './disk.ts'
import { readRedo } from './redo.ts'
import { guardTables, heldError, isFree, recordChanges, type Schema, versionOf } from './schema.ts'

/**
 * The connection with which this process writes to a file in transactions; one of them has it at a time. What a transaction
 * does is written down, so that it can be undone, promised and done again.
 */
export class SqliteWriter implements FileWriter<string> {
  readonly #path: string
  readonly #connect: () => SqliteConnection
  #connection: SqliteConnection | undefined
  #schema: Schema | undefined
  /** The error with which SQLite has rolled back the whole transaction by itself, as it may when the disk is full. */
  #failure: unknown
  #changesBefore = 0

  constructor(path: string, connect: () => SqliteConnection) {
    this.#path = path
    this.#connect = connect
  }

  /** Fails at once if others write. */
  lock(): undefined {
    this.#failure = undefined
    this.#connection ??= this.#connect()
    this.#connection.exec('begin immediate')
  }

  held(): Taken | undefined {
    return isFree(this.#connection!) ? undefined : new Taken(heldError())
  }

  record(): boolean {
    const connection = this.#connection!
    try {
      if (this.#schema?.version === versionOf(connection)) {
        // Both are gone if somebody ends the transaction within it.
        connection.exec('delete from fenbu_redo; savepoint fenbu_work; savepoint fenbu_look')
        this.#changesBefore = this.#changes
        return true
      }
      guardTables(connection)
      connection.exec('commit')
      if (this.#schema) this.close()
      else this.#schema = recordChanges(connection)
      return false
    } catch (error) {
      this.close()
      throw error
    }
  }

  query<Row>(text: string, values?: readonly unknown[]): SqliteResult<Row> {
    const connection = this.#connection!
    // It would be committed at once.
    if (!connection.isAtWork) throw this.#whyEnded()
    try {
      return onDisk(this.#path, () => connection.query(text, values))
    } catch (error) {
      if (!connection.isAtWork) this.#failure = error
      throw error
    }
  }

  /** Whether something was changed. To be called once, at the end. */
  look(): boolean {
    try {
      this.#connection!.exec('release fenbu_look')
    } catch (cause) {
      throw this.#whyEnded(cause)
    }
    if (this.#hasNewTables || this.#changes !== this.#changesBefore) return true
    return this.query('select 1 from fenbu_redo limit 1').rowCount > 0
  }

  takeBack(): string {
    const connection = this.#connection!
    this.#checkThatItCan()
    return onDisk(this.#path, () => {
      const redo = readRedo(connection, this.#schema!.shapes)
      connection.exec('rollback to fenbu_work')
      return redo
    })
  }

  promise(gid: string, database: string, redo: string): void {
    this.query('insert into fenbu_prepared (gid, database, redo) values ($1, $2, $3)', [gid, database, redo])
  }

  commit(): void {
    onDisk(this.#path, () => this.#connection!.exec('commit'))
  }

  rollBack(): void {
    if (this.#connection?.isAtWork) this.#connection.exec('rollback')
  }

  close(): void {
    this.#connection?.close()
    this.#connection = undefined
    this.#schema = undefined
  }

  #whyEnded(cause?: unknown): unknown {
    const text = `the transaction in ${this.#path} was ended by a commit or rollback within it`
    return this.#failure ?? txError('TX_ENDED_WITHIN', text, { cause })
  }

  /** What is written to a virtual table shows in nothing but this count. Where there can be none, it is not asked for. */
  get #changes(): number {
    if (this.#schema!.obstacles.length === 0) return 0
    return this.query<{ n: number }>('select total_changes() as n').rows[0]!.n
  }

  get #hasNewTables(): boolean {
    return this.#schema!.version !== versionOf(this.#connection!)
  }

  #checkThatItCan(): void {
    const { obstacles, defersKeys } = this.#schema!
    if (obstacles.length > 0)
      throw txError('TX_PREPARE_DISABLED', `${this.#path} has ${obstacles.join(', ')}`)
    if (this.#hasNewTables) {
      const text = `tables of ${this.#path} were changed: do that in a transaction that has no other database`
      throw txError('TX_PREPARE_DISABLED', text)
    }
    const [pragma] = this.query<{ defer_foreign_keys: number }>('pragma defer_foreign_keys').rows
    if (!defersKeys && pragma!.defer_foreign_keys === 0) return
    // A commit would check them, and this one comes when there is no way back.
    const [broken] = this.query<{ table: string }>('pragma foreign_key_check').rows
    if (broken)
      throw txError('TX_ABORTED', `a foreign key of ${broken.table} in ${this.#path} refers to nothing`)
  }
}
