import type { SqliteConnection } from '../../../sql/connection/sqlite/index.ts'
import type { TableChanges } from './redo-record.ts'
import type { Schema } from './schema.ts'
import type { Shape } from './shape.ts'
import { exact, quoted, readValues, selectList, type Value } from './values.ts'

/** Statements that can change nothing but rows of ordinary tables and their AUTOINCREMENT counters. */
const PLAIN = /^\s*(select|insert|update|delete|replace|with|values|savepoint|release|rollback)\b/i
const INTERNAL_NAME = /sqlite_|pragma_/i
const ATTACHED = 'select name from pragma_database_list where seq > 1'
const COUNTS = 'select total_changes() as changed, (select max(rowid) from fenbu_redo) as recorded'
/** Header fields that a redo record can set. */
const HEADER_FIELDS = ['user_version', 'application_id']
/** Queries for transactional state that a redo record cannot set, by the name that a refusal gives it. */
const FIXED_STATE = {
  auto_vacuum: 'pragma main.auto_vacuum',
  default_cache_size: 'pragma main.default_cache_size',
  sqlite_schema: 'select type, name, tbl_name, sql from main.sqlite_schema',
}

/**
 * The changes of one transaction that no trigger sees: header fields, SQLite's own tables, attached files. They are found by
 * comparing snapshots, most of which are taken only before the first statement that is not plain DML.
 */
export class SideEffects {
  /** True once a statement has run that may have been a pragma. */
  hasUnusualStatement = false
  readonly #connection: SqliteConnection
  readonly #schema: Schema
  readonly #rowsBefore = new Map<Shape, readonly Value[][]>()
  readonly #headerBefore = new Map<string, unknown>()
  readonly #fixedBefore = new Map<keyof typeof FIXED_STATE, string>()
  #hasWrittenElsewhere = false

  constructor(connection: SqliteConnection, schema: Schema) {
    this.#connection = connection
    this.#schema = schema
    // Also an `INSERT OR IGNORE` that inserts nothing advances a counter.
    for (const shape of schema.internal)
      if (shape.name === 'sqlite_sequence') this.#rowsBefore.set(shape, this.#rowsOf(shape))
  }

  /** Runs a statement of the transaction. */
  watch<Result>(text: string, run: () => Result): Result {
    const isPlain = PLAIN.test(text) && !INTERNAL_NAME.test(text)
    if (!isPlain && !this.hasUnusualStatement) this.#takeSnapshots()
    const mayWriteElsewhere = this.#schema.attached.length > 0 || (!isPlain && /sqlite_dbpage/i.test(text))
    const result = mayWriteElsewhere ? this.#watchOtherFiles(run) : run()
    if (isPlain) return result
    const connection = this.#connection
    this.#schema.attached = connection
      .query<{ name: string }>(ATTACHED, [], true)
      .rows.map(({ name }) => name)
    // Without it, rows that `OR REPLACE` deletes are not recorded.
    if (/recursive_triggers/i.test(text) && this.#schema.obstacles.length === 0)
      connection.exec('pragma recursive_triggers = on')
    return result
  }

  get exist(): boolean {
    return this.unrecordable !== undefined || this.pragmas.length > 0 || this.changes([]).length > 0
  }

  /** The name of something that was changed and that a redo record cannot hold. */
  get unrecordable(): string | undefined {
    if (this.#hasWrittenElsewhere) return 'an attached database or a raw page'
    return [...this.#fixedBefore].find(([name, before]) => this.#fixed(name) !== before)?.[0]
  }

  /** Statements that set the header fields that were changed. */
  get pragmas(): readonly string[] {
    return [...this.#headerBefore].flatMap(([name, before]) => {
      const value = this.#header(name)
      return value === before ? [] : [`pragma main.${name} = ${value}`]
    })
  }

  /** The changes of SQLite's own tables, and the counters of the tables `touched`, which the inserts of a redo advance. */
  changes(touched: readonly string[]): readonly TableChanges[] {
    return [...this.#rowsBefore].flatMap(([shape, before]) => {
      const after = this.#rowsOf(shape)
      const [old, now] = [byTable(before), byTable(after)]
      const counted =
        shape.name === 'sqlite_sequence' ? touched.filter((name) => this.#schema.counted.has(name)) : []
      const changed = [...old.keys(), ...now.keys()].filter((table) => old.get(table) !== now.get(table))
      const tables = new Set([...changed, ...counted.map((name) => `t${name}`)])
      const inserted = after.filter(([table]) => tables.has(table!))
      return tables.size === 0 ? [] : [{ shape, deleted: [...tables].map((table) => [table]), inserted }]
    })
  }

  #takeSnapshots(): void {
    this.hasUnusualStatement = true
    for (const shape of this.#schema.internal)
      if (!this.#rowsBefore.has(shape)) this.#rowsBefore.set(shape, this.#rowsOf(shape))
    for (const name of HEADER_FIELDS) this.#headerBefore.set(name, this.#header(name))
    for (const name of Object.keys(FIXED_STATE) as (keyof typeof FIXED_STATE)[])
      this.#fixedBefore.set(name, this.#fixed(name))
  }

  #header(name: string, database = 'main'): unknown {
    return this.#connection.query<Record<string, number>>(`pragma ${quoted(database)}.${name}`).rows[0]![name]
  }

  #fixed(name: keyof typeof FIXED_STATE): string {
    return JSON.stringify(this.#connection.query(FIXED_STATE[name]).rows)
  }

  /** The first column is the name of a table, which is read as a string in any encoding. */
  #rowsOf({ name, columns }: Shape): readonly Value[][] {
    const [table, ...rest] = columns.map(quoted)
    const list = [`iif(typeof(${table}) = 'text', 't' || ${table}, ${exact(table!)})`, ...rest.map(exact)]
    return readValues(this.#connection, `select ${selectList(list)} from main.${name}`)
  }

  /** A statement writes elsewhere if it changes rows and no trigger records one, or the header of an attached file. */
  #watchOtherFiles<Result>(run: () => Result): Result {
    const connection = this.#connection
    const counts = () => connection.query<{ changed: number; recorded: number }>(COUNTS, [], true).rows[0]!
    const headers = (): string =>
      this.#schema.attached
        .flatMap((name) => ['schema_version', ...HEADER_FIELDS].map((field) => this.#header(field, name)))
        .join()
    const [before, headersBefore] = [counts(), headers()]
    try {
      return run()
    } finally {
      const after = counts()
      const isDetached = connection.query(ATTACHED, [], true).rowCount < this.#schema.attached.length
      this.#hasWrittenElsewhere ||=
        (after.changed !== before.changed && after.recorded === before.recorded) ||
        (!isDetached && headers() !== headersBefore)
    }
  }
}

/** All rows of each table, as one text. */
function byTable(rows: readonly Value[][]): ReadonlyMap<Value, string> {
  const texts = new Map<Value, string>()
  for (const [table, ...rest] of rows) texts.set(table!, (texts.get(table!) ?? '') + JSON.stringify(rest))
  return texts
}
