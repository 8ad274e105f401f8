import type { Entry } from './replicated-log.ts'

/** The durable state that a replicated log starts from. */
export interface RecoveredState {
  /** The last persisted hard state; undefined on the first start. */
  readonly hardState: Uint8Array | undefined
  /** The entry that the snapshot ends with: entries after it are delivered again. 0 without a snapshot. */
  readonly snapshotIndex: number
  readonly snapshotEpoch: number
  readonly snapshotLeaseMs: number
  /** Index of the last entry in the log; `snapshotIndex` if there is none after it. */
  readonly lastIndex: number
  /** That entry; undefined if there is none. */
  readonly lastEntry: Entry | undefined
  /**
   * The entries after the snapshot that start an epoch or change the members, in order. They spare a consensus protocol
   * from reading the whole log at startup. Empty for a single-node log.
   */
  readonly landmarks: readonly Entry[]
  /** The records of the journal, and the number of the first. Absent if the protocol has written none. */
  readonly journal?: { readonly firstIndex: number; readonly records: readonly Uint8Array[] }
}

/** The state of a node's first start. */
export const NOTHING_RECOVERED: RecoveredState = {
  hardState: undefined,
  snapshotIndex: 0,
  snapshotEpoch: 0,
  snapshotLeaseMs: 0,
  lastIndex: 0,
  lastEntry: undefined,
  landmarks: [],
}
