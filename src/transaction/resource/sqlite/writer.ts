import type { SqliteConnection, SqliteResult } from '../../../sql/connection/sqlite/index.ts'
import { txError } from '../../../sql/internal.ts'
import { Busy, type FileWriter } from '../../core/index.ts'
import { onDisk } from './disk.ts'
import { danglingValues, type ForeignKey, hasNewValue } from './foreign-keys.ts'
import { readNewRows, readOldRows, readTouched } from './recording.ts'
import { encodeRedo, type TableChanges } from './redo-record.ts'
import { guardTables, heldError, isFree, recordChanges, type Schema, versionOf } from './schema.ts'
import type { Shape } from './shape.ts'
import { SideEffects } from './side-effects.ts'

const ANY_RECORDED = 'select 1 from fenbu_redo limit 1'

/**
 * The connection on which this process runs its branches in a file, one at a time. It records each branch's changes, so
 * that they can be undone at the prepare and redone at the commit.
 */
export class SqliteWriter implements FileWriter<string> {
  readonly #path: string
  readonly #connect: () => SqliteConnection
  #connection: SqliteConnection | undefined
  #schema: Schema | undefined
  /** The error with which SQLite has rolled back the whole transaction by itself, as it may when the disk is full. */
  #failure: unknown
  #changesBefore = 0
  #sideEffects: SideEffects | undefined

  constructor(path: string, connect: () => SqliteConnection) {
    this.#path = path
    this.#connect = connect
  }

  /** Fails at once if another connection is writing. */
  lock(): undefined {
    this.#failure = undefined
    this.#connection ??= this.#connect()
    this.#connection.exec('begin immediate')
  }

  busyIfPrepared(): Busy | undefined {
    return isFree(this.#connection!) ? undefined : new Busy(heldError())
  }

  record(): boolean {
    const connection = this.#connection!
    try {
      if (this.#schema?.version === versionOf(connection)) {
        // Both savepoints disappear if the application ends the transaction, which `hasChanged` detects.
        connection.exec('delete from fenbu_redo; savepoint fenbu_work; savepoint fenbu_look')
        this.#sideEffects = new SideEffects(connection, this.#schema)
        this.#changesBefore = this.#changes
        return true
      }
      guardTables(connection)
      // In the same transaction, so that no table is recorded without being guarded.
      const schema = this.#schema ? undefined : recordChanges(connection)
      connection.exec('commit')
      if (schema) this.#schema = schema
      else this.close()
      return false
    } catch (error) {
      this.close()
      throw error
    }
  }

  query<Row>(text: string, values?: readonly unknown[]): SqliteResult<Row> {
    const connection = this.#connection!
    // Outside of a transaction, the statement would commit at once.
    if (!connection.inTransaction) throw this.#whyEnded()
    try {
      return onDisk(this.#path, () => this.#sideEffects!.watch(text, () => connection.query(text, values)))
    } catch (error) {
      if (!connection.inTransaction) this.#failure = error
      throw error
    }
  }

  /** Must be called once, at the end of the branch. */
  hasChanged(): boolean {
    try {
      this.#connection!.exec('release fenbu_look')
    } catch (cause) {
      throw this.#whyEnded(cause)
    }
    if (this.#hasNewTables || this.#changes !== this.#changesBefore) return true
    return this.#connection!.query(ANY_RECORDED, [], true).rowCount > 0 || this.#sideEffects!.exist
  }

  extractRedo(): string {
    const connection = this.#connection!
    this.#checkCanPrepare()
    const { shapes, version } = this.#schema!
    return onDisk(this.#path, () => {
      const touched = [...readTouched(connection, shapes)].map(([number, keys]) => {
        const shape = this.#withKey(shapes[number]!)
        return { shape, keys, inserted: readNewRows(connection, shape, number) }
      })
      const names = touched.map(({ shape }) => shape.name)
      const internal = this.#sideEffects!.changes(names)
      const { pragmas } = this.#sideEffects!
      const dangling = this.#deferredKeysOf(names).map((key) => ({
        key,
        after: danglingValues(connection, key),
      }))
      connection.exec('rollback to fenbu_work')
      // A commit would check deferred keys, and this one comes after the vote. Only violations that are new count.
      for (const { key, after } of dangling)
        if (after.length > 0 && hasNewValue(danglingValues(connection, key), after))
          throw txError('TX_ABORTED', `a foreign key of ${key.child} in ${this.#path} refers to nothing`)
      const rows = touched.map(({ shape, keys, inserted }) => {
        return { shape, deleted: readOldRows(connection, shape, keys), inserted }
      })
      const tables = [...rows, ...this.#mentionedIn(internal, names), ...internal]
      return encodeRedo({ schemaVersion: version, tables, pragmas })
    })
  }

  storePrepared(gid: string, database: string, redo: string): void {
    this.query('insert into fenbu_prepared (gid, database, redo) values ($1, $2, $3)', [gid, database, redo])
  }

  commit(): void {
    onDisk(this.#path, () => this.#connection!.exec('commit'))
  }

  rollBack(): void {
    if (this.#connection?.inTransaction) this.#connection.exec('rollback')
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

  /** Writes to a virtual table show only in this count. It is not queried if the file cannot have one. */
  get #changes(): number {
    if (this.#schema!.obstacles.length === 0) return 0
    return this.query<{ n: number }>('select total_changes() as n').rows[0]!.n
  }

  get #hasNewTables(): boolean {
    return this.#schema!.version !== versionOf(this.#connection!)
  }

  #checkCanPrepare(): void {
    const { obstacles } = this.#schema!
    if (obstacles.length > 0)
      throw txError('TX_PREPARE_DISABLED', `${this.#path} has ${obstacles.join(', ')}`)
    if (this.#hasNewTables) {
      const text = `tables of ${this.#path} were changed: do that in a transaction that has no other database`
      throw txError('TX_PREPARE_DISABLED', text)
    }
    const { unrecordable } = this.#sideEffects!
    if (unrecordable === undefined) return
    const text = `the transaction in ${this.#path} changed ${unrecordable}: do that in a transaction that has no other database`
    throw txError('TX_PREPARE_DISABLED', text)
  }

  #withKey(shape: Shape): Shape {
    if (shape.key.length > 0) return shape
    const text = `the columns rowid, _rowid_ and oid of ${shape.name} in ${this.#path} hide its rowid: rename one, or add an INTEGER PRIMARY KEY`
    throw txError('TX_PREPARE_DISABLED', text)
  }

  /** The foreign keys from and to the tables, if any key may have been left unchecked. */
  #deferredKeysOf(tables: readonly string[]): readonly ForeignKey[] {
    const { foreignKeys, defersKeys } = this.#schema!
    if (!defersKeys && !this.#defersAllKeys) return []
    const names = new Set(tables.map((name) => name.toLowerCase()))
    return foreignKeys.filter(
      ({ child, parent }) => names.has(child.toLowerCase()) || names.has(parent.toLowerCase()),
    )
  }

  get #defersAllKeys(): boolean {
    if (!this.#sideEffects!.hasUnusualStatement) return false
    return (
      this.query<{ defer_foreign_keys: number }>('pragma defer_foreign_keys').rows[0]!.defer_foreign_keys ===
      1
    )
  }

  /** Tables of which only the counter or the statistics changed. The record needs their shapes to follow a rename. */
  #mentionedIn(internal: readonly TableChanges[], touched: readonly string[]): readonly TableChanges[] {
    const keys = new Set(internal.flatMap(({ deleted }) => deleted.flat()))
    if (keys.size === 0) return []
    const shapes = this.#schema!.shapes.filter(({ name }) => keys.has(`t${name}`) && !touched.includes(name))
    return shapes.map((shape) => ({ shape, deleted: [], inserted: [] }))
  }
}
