import { randomInt } from 'node:crypto'
import { hostname } from 'node:os'
import type { Clock, TaskWorld, Timers } from '../platform/base/index.ts'
import { keepAlive, nodeClock, nodeUnrefTimers } from '../platform/host/index.ts'
import type { Moment } from './core/index.ts'

/** Clock, timers and randomness of the locks. Tests inject their own. */
export interface LockWorld {
  readonly clock: Clock
  /** Unref'd timers, which do not keep the process alive. */
  readonly timers: Timers
  /** Returns a random integer in [0, `count`). */
  randomInt(count: number): number
  /** Keeps the process alive until the returned function is called. */
  keepAlive(): () => void
}

export const NODE_WORLD: LockWorld = {
  clock: nodeClock,
  timers: nodeUnrefTimers,
  randomInt: (count) => randomInt(count),
  keepAlive,
}

/** The name of this process in its entries. */
export const PROCESS: string = `${hostname()}:${process.pid}`

export function taskWorldOf(world: LockWorld): TaskWorld {
  return { clock: world.clock, timers: world.timers, random: { uint32: () => world.randomInt(2 ** 32) } }
}

export function momentOf({ clock }: LockWorld): Moment {
  return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }
}
