import type { Clock, Timers } from '../../base/index.ts'
import type { Waiter } from './waiter.ts'

/** Instead of a result: somebody else writes to the file, or it has promised something. Nothing was done. */
export class Busy {
  readonly cause: unknown

  constructor(cause: unknown) {
    this.cause = cause
  }
}

/**
 * A file with one writer at a time, as one process has it. All processes see a commit at once; a loss of power takes back
 * the last ones unless they were synced. `Redo` is what it takes to do a transaction again.
 */
export interface FileHost<Redo> {
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly timers: Timers
  /** How long others may write until somebody outside of a transaction gives up, ms. */
  readonly waitMs: number
  /** How often is looked whether another process has finished, ms. */
  readonly pollMs: number
  readonly writer: FileWriter<Redo>
  /** Runs statements; tells those that have to wait from those that fail. */
  attempt<Result>(statements: () => Result | Busy): Result | Busy
  /** One transaction beside that of the writer, which a promise does not keep out. */
  withPrepared<Result>(action: (store: PreparedStore<Redo>) => Result): Result | Busy
  /** Resolves when all that was committed before, by anybody, is on disk. */
  sync(waiter: Waiter): void
  /** The error for who has waited in vain: for the file, or, without `taken`, for others in this process. */
  conflict(waitedMs: number, busy?: Busy): unknown
}

/** The connection of the one transaction that writes. What fails throws. */
export interface FileWriter<Redo> {
  /** Begins a transaction that keeps all other writers out. */
  lock(): Busy | undefined
  /** Undefined unless the file has promised something. */
  busyIfPrepared(): Busy | undefined
  /** Writes down what is changed from now on. False if it had to end the transaction to get ready for that. */
  record(): boolean
  /** Takes back what was changed; the transaction goes on. */
  extractRedo(): Redo
  storePrepared(gid: string, database: string, redo: Redo): void
  commit(): void
  /** Does nothing if there is no transaction. */
  rollBack(): void
  /** The next transaction gets another connection. */
  close(): void
}

export interface PreparedStore<Redo> {
  /** Undefined if there is no such promise. */
  remove(gid: string): Redo | undefined
  redo(redo: Redo): void
}
