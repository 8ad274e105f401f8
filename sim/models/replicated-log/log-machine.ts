import type { Entry } from '../../../src/protocols/consensus/index.ts'

/** The state machine of a simulated log node. */
export interface LogMachine {
  /** The whole state as an immutable value, for snapshots. */
  readonly state: unknown
  /** Applies an entry and returns the result for its proposer. */
  apply(entry: Entry): unknown
  /** Replaces the state with a snapshot's. */
  restore(state: unknown): void
  /** The result of a client's read. */
  read(key: string): unknown
  /** An independent copy, for the explorer. */
  copy(): LogMachine
}
