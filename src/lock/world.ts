import { randomInt } from 'node:crypto'
import type { Clock, Timers } from '../base/index.ts'
import { keepAlive, nodeClock, nodeUpkeep } from '../engines/index.ts'
import type { Moment } from './core/index.ts'

/** What locks take from their surroundings; tests give their own. */
export interface LockWorld {
  readonly clock: Clock
  /** What waits for these keeps no process alive. */
  readonly timers: Timers
  /** A whole number from 0 to below `count`, by chance. */
  randomInt(count: number): number
  /** The process does not end for want of work until what this returns is called. */
  keepAlive(): () => void
}

export const NODE_WORLD: LockWorld = {
  clock: nodeClock,
  timers: nodeUpkeep,
  randomInt: (count) => randomInt(count),
  keepAlive,
}

export function momentOf({ clock }: LockWorld): Moment {
  return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }
}
