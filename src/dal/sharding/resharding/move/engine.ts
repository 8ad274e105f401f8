import { shownError } from '../../../../platform/base/index.ts'
import { lacksPrivilege } from '../../../../sql/index.ts'
import { statementOf } from '../../../compile/template.ts'
import { type ColumnInfo, dalError, type RawValue } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'

/** The prefix of the names of the fence's triggers. */
export const FENCE = 'fenbu_fence'
/** The error text of those triggers. */
export const FENCED = 'fenbu: this table is being rebalanced; wait for fenbu dal rebalance, or run it again'
/** The prefix of the names of insert guards, which are no part of a table's definition either. */
export const GUARD = 'fenbu_guard_'
/** A table that exists only while privileges are checked. */
export const PROBE = 'fenbu_probe'
/** The quote around the blocks of a `Definition` that give grants and the owner. Their table gets the suffix of a new one. */
export const BLOCK_QUOTE = '$fenbu$'
const REHEARSAL = 'fenbu_rehearsal'
/** Longest wait of one attempt for a lock. PostgreSQL cancels an autovacuum that holds the lock after one second. */
export const LOCK_ATTEMPT_SECONDS = 2

/** Everything in which a rebalance differs between engines, beyond their `EngineRules`. Its sessions serve no application. */
export interface MoveEngine {
  /** Foreign keys cannot be switched off for a session. They are checked for each row, at the end of its statement. */
  readonly alwaysChecksForeignKeys: boolean
  /** `preparedTransactions` also lists those of the server's other databases. */
  readonly listsPreparedOfServer: boolean
  /** `shards()` compares the layout only when it starts, and holds a file lock until it is closed. */
  readonly hasClientLock: boolean
  /** The type to which a cast makes values comparable byte by byte. */
  readonly exactTextType: string
  /** The statement that removes all rows of a table, without the table's name. */
  readonly emptySql: string

  /** Runs `action` with settings under which values are read and written exactly, and lock waits are limited. */
  withSettings<Result>(session: Session, action: () => Promise<Result>): Promise<Result>
  /** The open transactions of other sessions in this database: a description of each, by an id that lasts as long as it. */
  openTransactions(session: Session): Promise<Map<string, string>>
  /** The ids of the prepared transactions that may belong to this database. */
  preparedTransactions(session: Session): Promise<string[]>
  /** Fails unless the session can list transactions, create tables and, apart from `checkCreatesTriggers`, fence `tables`. Leaves nothing behind. */
  checkPrivileges(session: Session, tables: readonly string[]): Promise<void>
  /** Fails if the catalog hides triggers from the session. `checkPrivileges` implies this check. */
  checkSeesTriggers?(session: Session): Promise<void>
  /** Fails unless the session can create a trigger. Only for an engine that needs more for that than the table. */
  checkCreatesTriggers?(session: Session, purpose: string): Promise<void>
  /** Fails if the session may not see all rows of the table. */
  checkRead?(session: Session, table: string): Promise<void>
  /** Fails if the cleanup could not delete rows from the table. */
  checkDelete?(session: Session, table: string): Promise<void>
  /** Makes the table refuse writes, also after this process has ended. Does nothing if it refuses them already. */
  fence(session: Session, table: string): Promise<void>
  /** Removes all fences of the source. Takes no lock if there are none. */
  unfence(session: Session): Promise<void>
  /** Deletes fenced rows atomically, in spite of the foreign keys among them and from the same keys in `referrers`. */
  deleteKeys(session: Session, rows: KeyRows): Promise<void>
  foreignKeys(session: Session): Promise<ForeignKey[]>
  /** The application's triggers and rules that are enabled. */
  triggers(session: Session): Promise<Trigger[]>
  /** The views and other objects that need the table. */
  dependentsOf(session: Session, table: string): Promise<Dependent[]>
  definitionOf(session: Session, table: string): Promise<Definition>
  /** Includes the primary key. Empty if the table does not exist. */
  indexesOf(session: Session, table: string): Promise<Index[]>
  /** A column in `create index`, for an engine that needs more than its name. */
  indexPart?(column: ColumnInfo): string
  dropIndexSql(table: string, index: string): string
  /** For an engine that scans a table in spite of its index while the statistics are outdated, as after a bulk load. */
  analyzeSql?(table: string): string
  /** True for a primary key that the engine has added to a table without one. */
  isHiddenKey?(column: ColumnInfo): boolean
  /** Gives a new source the enum types of the first. */
  copyTypes?(first: Session, session: Session): Promise<void>
  /** An expression whose result holds the column's value exactly. */
  selected(column: ColumnInfo): string
  /** The same for a shard key, for `keyOf` and `deleteKeys`. */
  selectedKey(column: ColumnInfo): string
  /** Gives a selected value the same form in every source. */
  canonical?(selected: RawValue): RawValue
  /** The key as the application would read it. */
  keyOf(selected: RawValue): RawValue
  /** Inserts rows of selected values. */
  insert(session: Session, table: string, columns: readonly ColumnInfo[], rows: Rows): Promise<void>
}

export type Rows = readonly (readonly RawValue[])[]

export interface KeyRows {
  readonly table: string
  readonly column: ColumnInfo
  readonly keys: readonly RawValue[]
  /** Tables in a cycle of foreign keys with `table`. An engine that cannot suspend these deletes their rows as well. */
  readonly referrers: readonly { readonly table: string; readonly key: ColumnInfo }[]
}

export interface ForeignKey {
  readonly table: string
  readonly columns: readonly string[]
  readonly parent: string
  readonly targets: readonly string[]
  /** The actions in lower case, such as `set null`. */
  readonly onUpdate: string
  readonly onDelete: string
  /** An `alter table` that drops it. SQLite has none. */
  readonly dropSql: string | undefined
}

export interface Dependent {
  readonly description: string
  /** Empty if dropping it would lose data. */
  readonly dropSql: string
}

/** An object that a table needs, and that the user must create in a new source. */
export interface Prerequisite {
  /** Such as `the domain year`. */
  readonly description: string
  /** Selects a value if the source has it. */
  readonly existsSql: string
  readonly createSql: string
}

export interface Index {
  readonly name: string
  /** Also true for an exclusion constraint. */
  readonly isUnique: boolean
  /** The columns in their order. A part that is not a whole column, or is not compared for equality, has a description. */
  readonly columns: readonly string[]
  /** The columns by which the index finds every row, in their order. A part that serves no such lookup is empty. */
  readonly lookupColumns: readonly string[]
}

export interface Trigger {
  readonly table: string
  readonly name: string
  readonly event: 'insert' | 'delete' | 'update'
  readonly dropSql: string
}

/** The statements that make a table like an existing one, in the order of these fields. */
export interface Definition {
  /** Run before the rows are copied. */
  readonly create: readonly string[]
  /** Indexes, constraints, triggers and counters: run after the copy, which they would disturb. */
  readonly complete: readonly string[]
  /** Run when all tables are complete. */
  readonly foreignKeys: readonly string[]
  /** For an engine that cannot roll DDL back: the statement that creates such a table with the name `PROBE`. */
  readonly probe?: string
  /** The names of its indexes, constraints, triggers and unused sequences. */
  readonly names: readonly string[]
  /** In the order in which they can be created. */
  readonly prerequisites?: readonly Prerequisite[]
  /** A property that the statements would not reproduce. */
  readonly obstacle?: string | undefined
  /** Differences that the new table will have, and that do not prevent its use. Each continues the words "the new tables". */
  readonly differences?: readonly string[]
  /** Conditions for rows that the new table would not take unchanged. */
  readonly refusedRows: readonly {
    readonly condition: string
    readonly reason: string
    /** The row is refused only if it goes to another source. */
    readonly mayMoveInSource?: boolean
  }[]
}

/** The rows of a catalog query. MySQL sends some of their texts as bytes. */
export async function textRows(session: Session, sql: string, ...parameters: unknown[]): Promise<string[][]> {
  const { rows } = await session.query(statementOf(sql, ...parameters))
  return rows.map((row) => row.map((each) => (each === null ? '' : String(each))))
}

export async function runAll(session: Session, statements: readonly string[]): Promise<void> {
  for (const sql of statements) await session.query(statementOf(sql))
}

/** Runs `action` in a transaction that is rolled back. */
export async function rehearse(session: Session, action: () => Promise<void>): Promise<void> {
  // The savepoint has a name of its own, because an `atomically` that fails within `action` leaves its savepoint behind.
  const isNested = session.isInTransaction
  await (isNested ? session.savepoint('create', REHEARSAL) : session.begin())
  try {
    await action()
  } finally {
    if (isNested) await session.savepoint('rollback', REHEARSAL).catch(() => (session.isAborted = true))
    else await session.rollback()
  }
}

/** Tries an action that needs a privilege. The error has the `advice` only if a privilege is missing. */
export function checkPrivilege(
  session: Session,
  purpose: string,
  advice: string,
  action: () => Promise<unknown>,
): Promise<void> {
  return checkAction(session, purpose, action, (cause) => (lacksPrivilege(cause) ? advice : undefined))
}

/** Tries an action that the move will need, and reports its failure with the advice for that cause, if there is any. */
export async function checkAction(
  session: Session,
  purpose: string,
  action: () => Promise<unknown>,
  adviceFor?: (cause: unknown) => string | undefined,
): Promise<void> {
  await action().catch((cause) => {
    if (session.isLost) throw cause
    const problem = `the user of ${session.label} cannot ${purpose}: ${shownError(cause)}`
    const advice = adviceFor?.(cause)
    throw failed(advice === undefined ? problem : `${problem}; ${advice}`, cause)
  })
}

/** Joins rows of table, constraint, column, parent, parent column, the actions on update and on delete, and `dropSql`. */
export function foreignKeysOf(rows: readonly string[][]): ForeignKey[] {
  const keys = new Map<string, ForeignKey>()
  for (const [
    table = '',
    name,
    column = '',
    parent = '',
    target = '',
    onUpdate = '',
    onDelete = '',
    dropSql,
  ] of rows) {
    const id = JSON.stringify([table, name])
    const { columns = [], targets = [] } = keys.get(id) ?? {}
    keys.set(id, {
      table,
      parent,
      columns: [...columns, column],
      targets: [...targets, target],
      onUpdate: onUpdate.toLowerCase(),
      onDelete: onDelete.toLowerCase(),
      dropSql,
    })
  }
  return [...keys.values()]
}

/** Joins rows of index, `1` if it is unique, column, and lookup column or the empty text. */
export function indexesOf(rows: readonly string[][]): Index[] {
  return [...new Set(rows.map(([name]) => name!))].map((name) => {
    const parts = rows.filter(([index]) => index === name)
    return {
      name,
      isUnique: parts[0]![1] === '1',
      columns: parts.map(([, , column]) => column!),
      lookupColumns: parts.map(([, , , lookup]) => lookup!),
    }
  })
}

/** True if no unique index can be violated by rows that differ in this column. */
export function isInEveryUnique(indexes: readonly Index[], column: string): boolean {
  return indexes.every(({ isUnique, columns }) => !isUnique || columns.includes(column))
}

/** Converts rows of table, name, event and `dropSql`. */
export function triggersOf(rows: readonly string[][]): Trigger[] {
  return rows.map(
    ([table, name, event, dropSql]) => ({ table, name, dropSql, event: event!.toLowerCase() }) as Trigger,
  )
}

export function failed(message: string, cause?: unknown): Error {
  return dalError('DAL_REBALANCE_FAILED', message, cause === undefined ? {} : { cause })
}
