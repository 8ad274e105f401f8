import type { Timers } from '../../platform/base/index.ts'
import type { MemoryBudget } from '../../platform/host/index.ts'

/** Memory budget and timers for responses that clients have not read yet. */
export interface ResponseLimits {
  /** Above this budget, the sockets with the oldest unread responses are closed. */
  readonly outgoing: MemoryBudget
  readonly unrefTimers: Timers
}
