import type { Health } from './health.ts'
import type { Load } from './load.ts'

/** One instance of a service as governance sees it. */
export interface Member {
  /** Stable id, which determines the instance's positions on the hash ring. */
  readonly id: string
  /** Share of the calls relative to the others; 0 takes none. */
  readonly weight: number
  /** Shared by all members at one address. */
  readonly health: Health
  /** This consumer's load on it. */
  readonly load: Load
  /** Time at which it started or was first seen, by this process's monotonic clock, in ms. Warm-up starts here. */
  readonly startedMs: number
  /** Availability zone; empty if unknown. */
  readonly zone: string
  readonly version: string
  /** True if it is known to keep no idempotency keys. */
  readonly ignoresKeys?: boolean
  /** Labels that routing rules can match. `tag` names its lane. */
  readonly tags: Readonly<Record<string, string>>
}
