import type { Timers } from '../platform/base/index.ts'
import { type DialWorld, nodeDialWorld, nodeTimers } from '../platform/host/index.ts'

/**
 * The clock, timers, randomness and network of RPC clients and servers, which simulations replace. All call times use
 * this clock. `setImmediate` is not part of it, because it only orders work and measures nothing.
 */
export interface RpcWorld extends DialWorld {
  /** Timers that keep the process alive, for calls in flight. */
  readonly timers: Timers
  /** A uniform integer below 2^32. */
  random(): number
}

export const nodeRpcWorld: RpcWorld = {
  ...nodeDialWorld,
  timers: nodeTimers,
  // Used only for load balancing and jitter, so it need not be cryptographically secure.
  random: () => Math.floor(Math.random() * 2 ** 32),
}
