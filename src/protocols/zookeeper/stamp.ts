import type { Zxid } from './zxid.ts'

/** The zxid and the times of a change. */
export interface Stamp {
  readonly zxid: Zxid
  /** The leader's wall clock, for display. */
  readonly wallMs: number
  /** Replicated time in whole milliseconds, used for expiry. */
  readonly leaseMs: number
}
