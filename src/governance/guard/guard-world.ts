import type { Clock, Timer, Timers } from '../../platform/base/index.ts'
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
  timers: { after },
  random: Math.random,
  eventLoopDelayMs,
}

/** A timer that fires later than this, in ms, follows a stall of the process. */
const LATE_MS = 2

/**
 * Uses the global timers and clock, so that an application can test its guards under fake timers. The timers of `host`
 * would wait for the real clock.
 */
function after(delayMs: number, action: () => void): Timer {
  // A timer of Node may fire a fraction of a millisecond early.
  const wholeMs = Math.ceil(delayMs)
  const dueMs = performance.now() + wholeMs
  let isCancelled = false
  const timeout = setTimeout(() => {
    if (performance.now() - dueMs <= LATE_MS) action()
    else setImmediate(() => isCancelled || action())
  }, wholeMs)
  return {
    cancel() {
      isCancelled = true
      clearTimeout(timeout)
    },
  }
}

let loop: LoopDelay | undefined

/** Uses one monitor per process, started on first use. */
function eventLoopDelayMs(): number {
  const nowMs = performance.now()
  loop ??= new LoopDelay(99, nowMs)
  return loop.at(nowMs)
}
