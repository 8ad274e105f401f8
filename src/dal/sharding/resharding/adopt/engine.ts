import { dalError, type ShardedTable } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import type { LayoutRecord } from '../../layout/layout-record.ts'

/** Everything in which an adoption differs between engines. Its sessions have the settings of `MoveEngine.withSettings`. */
export interface AdoptEngine {
  /** Selects a row while a migration, a rebalance or another adoption holds the migration lock. */
  readonly migrationLockSql: string
  /** The statement that removes the counter of a column, for a message. */
  dropCounterSql(session: Session, table: string, column: string): Promise<string>
  /** The statements that put the shard key first in a primary key or unique index, for a message. Undefined if none can. */
  addKeySql(session: Session, table: ShardedTable, index: string): Promise<string | undefined>
  /** The statements that replace a partitioned table by a plain one with its rows, for a message. */
  unpartitionSql?(session: Session, table: string): Promise<string | undefined>
  /** The indexes and constraints of a table that must get the suffix of its shard. */
  namesOf(session: Session, table: string, suffix: string): Promise<Rename[]>
  /** True if the new name of an index or constraint of `table` belongs to another object. */
  isTaken(session: Session, table: string, name: string): Promise<boolean>
  /** Waits until no transaction uses the tables, so that a timeout comes before the first change. */
  lock(session: Session, tables: readonly string[]): Promise<void>
  /** Renames all indexes and constraints of a table, or none. */
  renameParts(session: Session, table: string, renames: readonly Rename[]): Promise<void>
  /** Renames the tables and replaces the record, in one atomic step. */
  commit(
    session: Session,
    tables: readonly Rename[],
    old: LayoutRecord | undefined,
    record: LayoutRecord,
  ): Promise<void>
  /** Removes what a `commit` that was interrupted has left behind. */
  cleanUp?(session: Session): Promise<void>
}

export interface Rename {
  readonly from: string
  readonly to: string
}

export function adoptFailed(message: string, cause?: unknown): Error {
  return dalError('DAL_ADOPT_FAILED', message, cause === undefined ? {} : { cause })
}
