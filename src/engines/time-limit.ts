import { withTimeout } from '../base/index.ts'
import { peerTimers } from '../host/index.ts'

/** Applies a timeout and a signal to a driver call. The call itself is not cancelled. */
export function withinTime<Value>(
  promise: Promise<Value>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
): Promise<Value> {
  const onTimeout = (): never => {
    throw new TimeLimitError(`no answer within ${timeoutMs} ms`)
  }
  return withTimeout(peerTimers, timeoutMs, promise, onTimeout, signal)
}

/** The timeout error of `withinTime`. */
export class TimeLimitError extends Error {}
