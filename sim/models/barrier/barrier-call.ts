import type { StepOperation } from '../../../src/inbox/core/index.ts'

/** An operation of a step, or the digest of one of two messages. */
export type BarrierOp = StepOperation | 'message' | 'other message'

export interface BarrierCall {
  readonly type: 'call'
  /** The step, or the id of the message. */
  readonly subject: number
  readonly op: BarrierOp
}

/** The barrier rows of one call, committed together with its work if `isDone`. */
export interface Commit {
  readonly type: 'commit'
  readonly call: BarrierCall
  readonly marks: readonly string[]
  readonly isDone: boolean
  readonly atMs: number
}

/** One atomic write to the barrier table. */
export type BarrierUnit = Commit | { readonly type: 'sweep'; readonly beforeMs: number }
