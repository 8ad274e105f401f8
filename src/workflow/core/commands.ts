// The interface between the core and its driver. The core is a generator: it yields one command at a time, and the driver passes
// the reply to `next`. The driver of the product runs SQL and the application's functions; the simulator has its own.
import type { Defect, Encoded, Run, StoredError } from './run.ts'

/** A part of an execution, which ends with a `Result`. */
export type Procedure<Result> = Generator<Command, Result, unknown>

export type Command =
  /** Updates the row. Reply: true if that has committed, and false after a conflict or any failure. */
  | ({ readonly type: 'write' } & Write)
  /** Reads the row on the primary, and retries until that succeeds. Reply: the `Run`, or undefined if there is none. */
  | { readonly type: 'read' }
  /** Starts the workflow function, or settles its pending operation. `await` then replies with a `Request`. */
  | { readonly type: 'resume'; readonly settlement: Settlement | undefined }
  /** Starts the action or the compensation of a step. `await` then replies with an `Attempt`. */
  | ({ readonly type: 'call' } & Call)
  /** Waits for the work that was started last. Reply: undefined if it is still running after `timeoutMs`. */
  | { readonly type: 'await'; readonly timeoutMs: number }
  /**
   * Runs the action or the compensation of a transaction, and then the write of `commitOf` in the same database transaction. It
   * rolls back if it gets a defect, or if the write changes no row, which is a `conflict`. Reply: an `Attempt`.
   * The driver must not call `commitOf` after it has replied.
   */
  | ({ readonly type: 'transact'; commitOf(value: Encoded): Write | Defect } & Call)
  | { readonly type: 'sleep'; readonly delayMs: number }
  /** Ends the execution, and gets no reply. `released` is the row that this worker has left, or undefined if it has lost the run. */
  | { readonly type: 'stop'; readonly released: Run | undefined }

/** Replaces the row by `run` if its stamp is still `expected`. */
export interface Write {
  readonly run: Run
  readonly expected: string
}

export interface Call {
  /** The position of the operation among those that the function has requested. */
  readonly index: number
  /** The key for the barrier. A compensation is the operation `cancel`. */
  readonly step: { readonly gid: string; readonly number: number; readonly operation: 'action' | 'cancel' }
  /** For a compensation: the result of the action, if it has one. */
  readonly value: Encoded | undefined
}

/** The result of an operation, as the function gets it. */
export type Settlement = { readonly value: Encoded | undefined } | { readonly error: StoredError }

/** The next thing that the workflow function has done. */
export type Request =
  | { readonly type: 'operation'; readonly operation: Operation }
  | { readonly type: 'returned'; readonly value: Encoded }
  /** `isBug`: the function itself has thrown a `TypeError` or a `ReferenceError`. `location` is the first frame of the stack. */
  | {
      readonly type: 'threw'
      readonly error: StoredError
      readonly isBug: boolean
      readonly location?: string | undefined
    }
  | { readonly type: 'defect'; readonly defect: Defect }
  | Interruption

/** The worker has told the application's code to stop, and it has stopped or was rolled back. That is no failure of the run. */
interface Interruption {
  readonly type: 'interrupted'
}

export type Operation = EffectOperation | WaitOperation

export interface EffectOperation {
  readonly kind: 'step' | 'transaction'
  readonly name: string
  readonly attempts: number
  readonly delayMs: number
  /** The consequence of the last failed attempt, unless its error is `final`. */
  readonly exhausted: 'fail' | 'stuck'
  readonly timeoutMs: number
  readonly hasCompensation: boolean
  /** True if the operation may rely on a barrier, whose rows expire. */
  readonly isGuarded: boolean
}

export interface WaitOperation {
  readonly kind: 'sleep' | 'wait'
  readonly name: string
  /** Undefined for a wait without a timeout. */
  readonly durationMs: number | undefined
  readonly keepOpen: boolean
}

export type Attempt =
  | { readonly type: 'succeeded'; readonly value: Encoded }
  | { readonly type: 'failed'; readonly error: StoredError; readonly reason: FailureReason }
  | { readonly type: 'defect'; readonly defect: Defect }
  | Interruption

/**
 * - `final`: the application's answer, which a retry would not change.
 * - `duplicate`: the barrier has refused the action, because an earlier attempt has committed.
 * - `conflict`: a deadlock, a serialization failure, or a concurrent change of the run's row.
 */
export type FailureReason = 'transient' | 'final' | 'duplicate' | 'conflict'

/** The settings and the environment of a worker. */
export interface WorkerWorld {
  readonly workerId: string
  readonly leaseMs: number
  /** True once the worker is closing. It then releases a run instead of beginning its next effect. */
  readonly isStopping: boolean
  /** For `fenbu/testing`: replay after every operation, and run each step twice. */
  readonly isTesting: boolean
  /** True if a run that has had its slot for `heldMs` should leave it to a waiting one. */
  isSlotWanted(run: Run, heldMs: number): boolean
  /** The database's time, as a whole number. */
  nowMs(): number
  /** Returns a token that no process has used. */
  token(): string
  /** Returns a random number in [0, 1). */
  jitter(): number
}
