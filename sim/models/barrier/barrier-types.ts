import type { MessageVerdict, StepOperation, Verdict } from '../../../src/transaction/core/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { BarrierTable } from './barrier-table.ts'

/** Retention of barrier rows. It is short enough that runs, and some calls, outlast it. */
export const RETENTION_MS = 800

/** An operation of a step, or the digest of one of two messages. */
export type BarrierOp = StepOperation | 'message' | 'other message'

export interface BarrierCall {
  readonly type: 'call'
  /** The step, or the id of the message. */
  readonly subject: number
  readonly op: BarrierOp
}

export interface BarrierAnswer {
  readonly type: 'answer'
  readonly call: BarrierCall
  readonly verdict: Verdict | MessageVerdict | 'failed'
}

/** The barrier rows of one call, committed together with its work if `isDone`. */
export interface Commit {
  readonly type: 'commit'
  readonly call: BarrierCall
  readonly marks: readonly string[]
  readonly isDone: boolean
  readonly atMs: number
}

/** The sequence of calls for one subject. In `given up`, the cancel does not wait for the action. */
export type CallSequence = 'confirmed' | 'cancelled' | 'given up' | 'delivered' | 'id reused'

export interface BarrierTypes extends ModelTypes {
  message: BarrierCall | BarrierAnswer
  unit: Commit | { readonly type: 'sweep'; readonly beforeMs: number }
  disk: BarrierTable
  operation: CallSequence
  settings: { readonly workMs: number; readonly failing: number }
}
