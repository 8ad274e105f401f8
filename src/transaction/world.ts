import type { Clock, Timers } from '../base/index.ts'
import { nodeClock, nodeUnrefTimers } from '../engines/index.ts'

/** The clock and timers of the transaction manager. Tests pass virtual ones. */
export interface TransactionWorld {
  readonly clock: Clock
  /** These timers do not keep the process alive. */
  readonly timers: Timers
}

export const NODE_WORLD: TransactionWorld = { clock: nodeClock, timers: nodeUnrefTimers }
