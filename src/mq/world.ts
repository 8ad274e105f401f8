import type { Random, Timers } from '../platform/base/index.ts'
import { type DialWorld, nodeDialWorld, nodeRandom, nodeTimers } from '../platform/host/index.ts'

/** The client's environment: clock, timers, randomness and network. Simulations inject their own. */
export interface MqClientWorld extends DialWorld {
  /** Timers that keep the process alive, for waits that a caller depends on. */
  readonly timers: Timers
  readonly random: Random
}

export const nodeMqClientWorld: MqClientWorld = { ...nodeDialWorld, timers: nodeTimers, random: nodeRandom }
