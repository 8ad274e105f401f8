import { type Timer, type Timers, withTimeout } from '../base/index.ts'
import { peerTimers } from '../host/index.ts'

/** Applies a timeout and a signal to a driver call. The call itself is not cancelled. */
export function withinTime<Value>(
  promise: Promise<Value>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
  timers: Timers = peerTimers,
): Promise<Value> {
  const onTimeout = (): never => {
    throw noAnswerWithin(timeoutMs)
  }
  return withTimeout(timers, timeoutMs, promise, onTimeout, signal)
}

/** Timers that start again if `bytesReceived` has changed meanwhile. They tell a slow connection from a silent one. */
export function idleTimers(bytesReceived: () => number | undefined): Timers {
  return {
    ...peerTimers,
    after(delayMs, callback) {
      const start = (before: number | undefined): Timer =>
        peerTimers.after(delayMs, () => {
          const received = bytesReceived()
          if (received === before) callback()
          else timer = start(received)
        })
      let timer = start(bytesReceived())
      return { cancel: () => timer.cancel() }
    },
  }
}

/** The timeout error of a driver call. */
export class TimeLimitError extends Error {}

export function noAnswerWithin(timeoutMs: number): TimeLimitError {
  return new TimeLimitError(`no answer within ${timeoutMs} ms`)
}
