import { randomInt } from 'node:crypto'
import {
  type Clock,
  type CloseDeadline,
  checkWaitOptions,
  runWithTimeout,
  type TaskWorld,
  TIMER_MS_MAX,
  type Timers,
  wholeNumberOption,
} from '../platform/base/index.ts'
import { keepAlive, nodeClock, nodeUnrefTimers } from '../platform/host/index.ts'
import { idError } from './core/index.ts'
import type { TakeOptions } from './ids.ts'

/** Clock, timers and randomness of the generators. Tests inject their own. */
export interface IdWorld {
  readonly clock: Clock
  /** Unref'd timers, which do not keep the process alive. */
  readonly timers: Timers
  /** Returns a random integer in [0, `count`). */
  draw(count: number): number
  /** Keeps the process alive until the returned function is called. */
  keepAlive(): () => void
}

export const NODE_WORLD: IdWorld = {
  clock: nodeClock,
  timers: nodeUnrefTimers,
  draw: (count) => randomInt(count),
  keepAlive,
}

export function taskWorldOf(world: IdWorld): TaskWorld {
  return { clock: world.clock, timers: world.timers, random: { uint32: () => world.draw(2 ** 32) } }
}

export interface CleanupSetup {
  /** Shared by all generators of an engine. Undefined for a generator without one. */
  readonly closeDeadline?: CloseDeadline | undefined
}

/** Waits for the cleanup of a generator that closes. */
export async function awaitCleanup(
  { closeDeadline }: CleanupSetup,
  cleanup: Promise<void> | undefined,
): Promise<void> {
  await (closeDeadline?.wait(cleanup) ?? cleanup)
}

/** Deadline of a background request to the engine, in ms. It covers several attempts, each with a timeout of its own. */
export const BACKGROUND_TIMEOUT_MS = 30_000
const TAKE_TIMEOUT_MS = 10_000

/** Checks the options and the signal, and returns the timeout in ms. */
export function checkTake(what: string, options: TakeOptions): number {
  checkWaitOptions(what, options)
  const limitMs = wholeNumberOption(what, 'timeoutMs', options.timeoutMs, TAKE_TIMEOUT_MS, 1, TIMER_MS_MAX)
  options.signal?.throwIfAborted()
  return limitMs
}

/** Runs `wait` under the caller's timeout and signal. `why` supplies the reason for the `ID_TIMEOUT` message. */
export function within<Value>(
  what: string,
  options: TakeOptions,
  world: IdWorld,
  wait: (end: AbortSignal) => Promise<Value>,
  why = (): string => 'the engine does not answer',
): Promise<Value> {
  const timeoutMs = checkTake(what, options)
  const timedOut = (): Error =>
    idError('ID_TIMEOUT', `${what}: there was no id within ${timeoutMs} ms: ${why()}`)
  const stopKeepAlive = world.keepAlive()
  return runWithTimeout(world.timers, { timeoutMs, signal: options.signal, timedOut }, wait).finally(
    stopKeepAlive,
  )
}
