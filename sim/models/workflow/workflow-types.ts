import type { ModelTypes } from '../../simulator/index.ts'
import type { BarrierCall, BarrierUnit } from '../barrier/barrier-call.ts'
import type { BarrierAnswer, BarrierTypes } from '../barrier/barrier-types.ts'
import type { Script } from './script.ts'
import type { Reply, RowsUnit, Statement } from './statements.ts'
import type { WorkflowDisk } from './workflow-disk.ts'

/** The node with the table of runs, and the node with the guarded service. All others are workers. */
export const DATABASE = 0
export const SERVICE = 1

export const CHAOS_MS = 3_000
export const LEASE_MS = 120
/** Time limit of a statement and of an attempt, in ms. */
export const TIMEOUT_MS = 80

export interface WorkflowTypes extends ModelTypes {
  message: Statement | Reply | BarrierCall | BarrierAnswer
  unit: RowsUnit | BarrierUnit
  disk: WorkflowDisk
  operation: Order | 'stop'
  settings: BarrierTypes['settings'] & {
    /** The share of writes at which their execution is killed or frozen, in addition to the faults of the plan. */
    readonly interrupted: number
    /** The share of effects before which another run wants the slot. */
    readonly contended: number
    readonly hasCrashingSteps: boolean
  }
}

/** The start of a run, and the calls that follow it. */
export interface Order {
  readonly script: Script
  /** The time from the start to the deadline. */
  readonly deadlineAfterMs?: number | undefined
  readonly changes: readonly { readonly type: ChangeType; readonly afterMs: number }[]
}

export type ChangeType = 'signal' | 'event' | 'cancel' | 'retry' | 'resolve' | 'restart'
