// The interface between the core and its driver. The core is a generator: it yields one command at a time, and the driver passes
// the reply to `next`. The driver of the product runs SQL and the application's functions; the simulator has its own.
import {
  type Defect,
  type Encoded,
  parentToWake,
  type Run,
  type RunKey,
  type RunRecord,
  type StoredError,
  type StoredOutcome,
} from './run.ts'

/** A part of an execution, which ends with a `Result`. */
export type Procedure<Result> = Generator<Command, Result, unknown>

export type Command =
  /** Updates the row. Reply: true if that has committed, and false after a conflict or any failure. */
  | ({ readonly type: 'write' } & Write)
  /** Reads the row on the primary, and retries until that succeeds. Reply: the `Run`, or undefined if there is none. */
  | { readonly type: 'read' }
  /** Like `read`, but an unfinished child may be out of date. Reply: for each key, its `Run` or undefined. */
  | { readonly type: 'read-children'; readonly keys: readonly RunKey[] }
  /** Reads the outcomes of at least one run without a lock, until that succeeds. Reply: true if any of them is cancelled. */
  | { readonly type: 'check-ancestors'; readonly keys: readonly RunKey[] }
  /** Reads a child on the primary and writes its change, until that succeeds. Reply: the `Run` after it, or undefined. */
  | {
      readonly type: 'change-child'
      readonly key: RunKey
      /** A row that `change` alters, with which the first attempt needs no read. */
      readonly known?: Run
      change(child: Run, nowMs: number): Run
    }
  /** Starts the workflow function, or settles its pending operation. `await` then replies with a `Request`. */
  | { readonly type: 'resume'; readonly settlement: Settlement | undefined }
  /** Starts the action or the compensation of a step. `await` then replies with an `Attempt`. */
  | ({ readonly type: 'call'; readonly progress: Progress } & Call)
  /** Waits for the work that was started last. Reply: undefined if it is still running after `timeoutMs`. */
  | { readonly type: 'await'; readonly timeoutMs: number }
  /**
   * Runs the action or the compensation of a transaction, and then the write of `commitOf` in the same database transaction. It
   * rolls back if it gets a defect, or if the write changes no row, which is a `conflict`. Reply: an `Attempt`.
   * Before it gives up, it may read the row and ask for a write that replaces `found`, which is undefined if there can be none.
   * The driver must not call `commitOf` after it has replied.
   */
  | ({ readonly type: 'transact'; commitOf(value: Encoded, found?: Run): Write | Defect | undefined } & Call)
  | { readonly type: 'sleep'; readonly delayMs: number }
  /** Ends the execution, and gets no reply. `released` is the row that this worker has left, or undefined if it has lost the run. */
  | { readonly type: 'stop'; readonly released: Run | undefined }

/**
 * Replaces the row by `run` if its stamp is still `expected`. The same transaction then changes the children, and wakes
 * `parentToWake`.
 */
export interface Write {
  readonly run: Run
  readonly expected: string
  readonly children?: ChildrenWrite | undefined
}

/** True if further rows change in the transaction of a write, which then joins no batch. */
export function hasRelatives({ run, children }: Write): boolean {
  return children !== undefined || parentToWake(run.record) !== undefined
}

export type ChildrenWrite =
  | { readonly type: 'insert'; readonly runs: readonly Run[] }
  /** Sets the time at which finished children are deleted. */
  | { readonly type: 'expire'; readonly keys: readonly RunKey[]; readonly dueMs: number }

export interface Progress {
  /** The last value of the earlier attempts. */
  readonly last: Encoded | undefined
  /** Takes a value for the next write, unless it returns a defect. */
  report(value: Encoded): Defect | undefined
}

/** The `index` with which the transaction `onAbort` of the definition is called. */
export const ON_ABORT_INDEX = -1

export interface Call {
  /** The position of the operation among those that the function has requested. */
  readonly index: number
  /** The key for the barrier. A compensation is the operation `cancel`. */
  readonly step: { readonly gid: string; readonly number: number; readonly operation: 'action' | 'cancel' }
  /** For a compensation: the result of the action, if it has one. */
  readonly value: Encoded | undefined
}

/** The result of an operation, as the function gets it. */
export type Settlement =
  | { readonly value: Encoded | undefined }
  | { readonly error: StoredError }
  | { readonly outcomes: readonly StoredOutcome[] }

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

export type Operation = EffectOperation | WaitOperation | ChildrenOperation | Continuation | DeadlineClearing

interface DeadlineClearing {
  readonly kind: 'clearDeadline'
  readonly name: string
}

export interface EffectOperation {
  readonly kind: 'step' | 'transaction'
  readonly name: string
  readonly attempts: number
  readonly delayMs: number
  /** The consequence of the last failed attempt, unless its error is `final`. Undefined: stuck if the run has work to undo. */
  readonly exhausted: 'fail' | 'stuck' | undefined
  readonly timeoutMs: number
  readonly hasCompensation: boolean
  /** True if the operation may rely on a barrier, whose rows expire. */
  readonly isGuarded: boolean
  /** True if the action stops at a cancellation, for which its worker then checks more often. */
  readonly isInterruptible: boolean
}

export interface ChildrenOperation {
  readonly kind: 'call' | 'all'
  readonly name: string
  readonly workflow: Pick<Run, 'name' | 'version'>
  readonly count: number
  /** Encodes the inputs, which a replay does not need. */
  inputs(): readonly Encoded[] | Defect
}

export interface Continuation {
  readonly kind: 'continuation'
  readonly name: string
  readonly version: number
  readonly input: Encoded | Defect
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
  /** Time limit of each attempt of `onAbort`, in ms. */
  readonly onAbortMs: number
  /** True once the worker is closing. It then releases a run instead of beginning its next effect. */
  readonly isStopping: boolean
  /** For `fenbu/testing`: replay after every operation, and run each step twice. */
  readonly isTesting: boolean
  /**
   * The due time with which a run leaves its slot to a waiting one, after it has used the slot for `heldMs`
   * and that many `operations`. Undefined if it keeps the slot.
   */
  requeueAtMs(run: Run, heldMs: number, operations: number): number | undefined
  /** The field `onAbort` of a new run of that version. */
  onAbortOf(workflow: Pick<Run, 'name' | 'version'>): RunRecord['onAbort']
  /** The database's time, as a whole number. */
  nowMs(): number
  /** Returns a token that no process has used. */
  token(): string
  /** Returns a random number in [0, 1). */
  jitter(): number
}
