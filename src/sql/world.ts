import type { Clock, TaskWorld, Timers } from '../platform/base/index.ts'
import { keepAlive, nodeClock, nodeRandom, nodeUnrefTimers } from '../platform/host/index.ts'

/** The clock, timers and randomness of the transaction manager. Tests pass virtual ones. */
export interface TransactionWorld extends TaskWorld {
  readonly clock: Clock
  /** These timers do not keep the process alive. */
  readonly timers: Timers
  /** Keeps the process alive until the returned function is called. */
  keepAlive(): () => void
}

export const NODE_WORLD: TransactionWorld = {
  clock: nodeClock,
  timers: nodeUnrefTimers,
  random: nodeRandom,
  keepAlive,
}
