import type { MessageVerdict, Verdict } from '../../../src/inbox/core/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { BarrierCall, BarrierUnit } from './barrier-call.ts'
import type { BarrierTable } from './barrier-table.ts'

/** Retention of barrier rows. It is short enough that runs, and some calls, outlast it. */
export const RETENTION_MS = 800

export interface BarrierAnswer {
  readonly type: 'answer'
  readonly call: BarrierCall
  readonly verdict: Verdict | MessageVerdict | 'failed'
}

/** The sequence of calls for one subject. In `given up`, the cancel does not wait for the action. */
export type CallSequence = 'confirmed' | 'cancelled' | 'given up' | 'delivered' | 'id reused'

export interface BarrierTypes extends ModelTypes {
  message: BarrierCall | BarrierAnswer
  unit: BarrierUnit
  disk: BarrierTable
  operation: CallSequence
  settings: { readonly workMs: number; readonly failing: number }
}
