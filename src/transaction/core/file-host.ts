import type { Clock, Timers, Waiter } from '../../platform/base/index.ts'

/** Returned instead of a result when another writer or a prepared branch blocks the file. Nothing was changed. */
export class Busy {
  readonly cause: unknown

  constructor(cause: unknown) {
    this.cause = cause
  }
}

/**
 * One process's access to a single-writer database file. A commit is visible to all processes at once, but a power loss
 * undoes the commits that were not synced. `Redo` is the record from which a branch can be applied again.
 */
export interface FileHost<Redo> {
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly timers: Timers
  /** Longest wait for other writers outside of a transaction, in ms. */
  readonly waitMs: number
  /** Poll interval while another process writes, in ms. */
  readonly pollMs: number
  readonly writer: FileWriter<Redo>
  /** Runs statements. Returns `Busy` if they have to wait, and throws if they fail. */
  attempt<Result>(statements: () => Result | Busy): Result | Busy
  /** Runs a transaction on a second connection, which a prepared branch does not block. */
  withPrepared<Result>(action: (store: PreparedStore<Redo>) => Result): Result | Busy
  /** Resolves when all earlier commits of every process are on disk. */
  sync(waiter: Waiter): void
  /** Creates the error for a timed-out wait: for the file, or, without `busy`, for the mutex of this process. */
  conflict(waitedMs: number, busy?: Busy): unknown
}

/** The connection of the one writing transaction. Its methods throw on failure. */
export interface FileWriter<Redo> {
  /** Begins a transaction that excludes all other writers. */
  lock(): Busy | undefined
  /** Undefined unless the file has a prepared branch. */
  busyIfPrepared(): Busy | undefined
  /** Starts recording changes. False if it had to end the transaction to set the recording up. */
  record(): boolean
  /** Undoes the recorded changes and returns their redo record. The transaction stays open. */
  extractRedo(): Redo
  storePrepared(gid: string, database: string, redo: Redo): void
  commit(): void
  /** Does nothing if there is no transaction. */
  rollBack(): void
  /** The next transaction gets another connection. */
  close(): void
}

export interface PreparedStore<Redo> {
  /** Deletes a prepared branch and returns its redo record. Undefined if there is no such branch. */
  remove(gid: string): Redo | undefined
  redo(redo: Redo): void
}
