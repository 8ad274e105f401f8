import type { Clock, Timers } from '../../base/index.ts'
import { nodeTimers } from '../../host/internal.ts'
import { LoopDelay } from './loop-delay.ts'

/** Clock, timers and randomness of a guard. Tests and simulations inject their own. */
export interface GuardWorld {
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly timers: Timers
  /** Returns a uniform random number in [0, 1), for jitter. */
  random(): number
  /** Recent event-loop delay, in ms. */
  eventLoopDelayMs(): number
}

export const nodeGuardWorld: GuardWorld = {
  clock: { monotonicMs: () => performance.now() },
  timers: nodeTimers,
  random: Math.random,
  eventLoopDelayMs,
}

let loop: LoopDelay | undefined

/** Uses one monitor per process, started on first use. */
function eventLoopDelayMs(): number {
  const nowMs = performance.now()
  loop ??= new LoopDelay(99, nowMs)
  return loop.at(nowMs)
}
