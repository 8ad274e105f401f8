import type { Fault } from './fault.ts'
import type { LinkConditions } from './fault-decisions.ts'
import type { DecisionList } from './recorded-decisions.ts'

/** The complete input of a run, as plain JSON. The same plan gives the same run. */
export interface Plan {
  readonly protocol: string
  readonly profile: string
  /** Seed of the nodes' own randomness and of the fault decisions. */
  readonly seed: number
  readonly nodes: number
  readonly settings: unknown
  readonly weather: LinkConditions
  /** Median write duration. Default 0.3. */
  readonly writeMs?: number
  /** Length of the fault phase. Default: that of the model. */
  readonly chaosMs?: number
  /** Sorted by time. */
  readonly faults: readonly Fault[]
  readonly operations: readonly PlannedOperation[]
  /** Nodes that never start. */
  readonly absent?: readonly number[]
  /** Nodes that stay down after healing. */
  readonly gone: readonly number[]
  /** Directed links that are cut from the healing on. */
  readonly cuts?: readonly (readonly [from: number, to: number])[]
  /** Recorded decisions for single messages and writes. If absent, they are derived from the seed. */
  readonly fates?: DecisionList
  /** Latency of the messages that `fates` does not list. Default 0.5. */
  readonly messageMs?: number
}

export interface PlannedOperation {
  readonly atMs: number
  readonly client: number
  /** The target. Default: the node that last executed an operation. */
  readonly node?: number
  readonly operation: unknown
}
