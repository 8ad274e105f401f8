import { seededRandom, type VirtualNetwork, type VirtualTime } from '../../../sim/simulator/index.ts'
import type { Timers } from '../../../src/platform/base/index.ts'
import type { RpcWorld } from '../../../src/rpc/world.ts'

/** Lets everything that is ready run before time goes on. */
export const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** A process in virtual time, on a virtual network. */
export function virtualWorld(
  time: VirtualTime,
  network: VirtualNetwork,
  seed: string,
  timers: Timers = time.timers,
): RpcWorld {
  const random = seededRandom(seed)
  return {
    clock: time.clock,
    timers,
    unrefTimers: timers,
    random: () => random.uint32(),
    connect: (address) => network.connect(address),
  }
}
