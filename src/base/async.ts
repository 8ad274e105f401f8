// Sleeping, time limits and abort listeners, on the `Timers` that the caller passes in, so that they also run on virtual time.
import type { Timers } from './world/timers.ts'

/** Longest delay of a timer, in ms (24.8 days). Node and browsers fire a longer one at once. */
export const TIMER_MS_MAX: number = 2 ** 31 - 1

/** The part of `AbortSignal` that this file uses. The pure zone is compiled without the DOM's and Node's types. */
interface Signal {
  readonly aborted: boolean
  readonly reason?: unknown
  addEventListener(type: 'abort', listener: () => void): void
  removeEventListener(type: 'abort', listener: () => void): void
}

/** Resolves after `delayMs`. */
export function sleep(timers: Timers, delayMs: number): Promise<void> {
  return new Promise((resolve) => timers.after(delayMs, resolve))
}

/**
 * Settles like `promise`, or like `onTimeout` if the promise is still pending after `timeoutMs`. If `signal` aborts first, it
 * rejects with the signal's reason. The work behind the promise is not cancelled.
 */
export function withTimeout<Value>(
  timers: Timers,
  timeoutMs: number,
  promise: Promise<Value>,
  onTimeout: () => Value,
  signal?: Signal,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const settle = (settleWith: () => void): void => {
      timer.cancel()
      signal?.removeEventListener('abort', abort)
      settleWith()
    }
    const abort = (): void => settle(() => reject(signal?.reason))
    const timer = timers.after(timeoutMs, () => settle(() => resolve(Promise.resolve().then(onTimeout))))
    signal?.addEventListener('abort', abort)
    promise.then(
      (value) => settle(() => resolve(value)),
      (error) => settle(() => reject(error)),
    )
    // Queued behind the promise's callback: a result that is already there wins over an earlier abort.
    if (signal?.aborted) void Promise.resolve().then(abort)
  })
}

/** Calls `listener` when the signal aborts, or at once if it has. Returns a function that removes the listener. */
export function onAbort(signal: Signal | undefined, listener: (reason: unknown) => void): () => void {
  const notify = (): void => listener(signal?.reason)
  if (signal?.aborted) notify()
  else signal?.addEventListener('abort', notify)
  return () => signal?.removeEventListener('abort', notify)
}
