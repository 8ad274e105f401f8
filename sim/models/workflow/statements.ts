import type { Run, Write } from '../../../src/workflow/core/index.ts'
import type { BarrierCall } from '../barrier/barrier-call.ts'

/** A change of the application's data by the operation at `index` of a run. */
export interface Effect {
  readonly id: string
  /** The `uid` of the run, which a continuation replaces. */
  readonly uid: string
  /** It is `ON_ABORT_INDEX` for `onAbort`. */
  readonly index: number
  readonly operation: 'action' | 'cancel'
  /** Identifies the work of an action, which returns it as its result. A compensation names the work that it undoes. */
  readonly token: string
}

export interface StepCall extends BarrierCall {
  readonly effect: Effect
}

export interface Claim {
  readonly type: 'claim'
  readonly token: string
  readonly dueByMs: number
  readonly expiredByMs: number | undefined
}

/** `effect` commits if and only if the row is replaced. */
export type Statement =
  | { readonly type: 'insert'; readonly run: Run }
  | Claim
  /** One transaction. It leaves out the writes whose rows are locked. */
  | {
      readonly type: 'batch'
      readonly writes: readonly (Write & { readonly isLocked: boolean })[]
      readonly claim: Claim | undefined
    }
  /** Cancels the runs whose deadlines have passed, parks new runs with a key, and gives the free places. */
  | { readonly type: 'admit'; readonly token: string; readonly nowMs: number }
  | { readonly type: 'read'; readonly id: string }
  | ({ readonly type: 'replace'; readonly effect?: Effect } & Write)

export interface Reply {
  readonly type: 'reply'
  readonly call: Statement
  /** The rows that the statement has read or written. */
  readonly rows: readonly Run[]
  readonly nowMs: number
}

/** One commit of the database. */
export interface RowsUnit {
  readonly type: 'rows'
  readonly rows: readonly Run[]
  readonly effect: Effect | undefined
}
