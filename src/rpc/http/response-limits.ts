import type { Timers } from '../../base/index.ts'
import type { MemoryBudget } from '../../host/index.ts'

/** What bounds answers until their callers have taken them. */
export interface ResponseLimits {
  /** Above it, those that were given longest ago go. */
  readonly outgoing: MemoryBudget
  readonly upkeep: Timers
}
