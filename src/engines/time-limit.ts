import { withTimeout } from '../base/index.ts'
import { nodeTimers } from '../host/index.ts'

/** The value, or an error once the time is over or with the signal's reason. What was asked goes on. */
export function withinTime<Value>(
  promise: Promise<Value>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
): Promise<Value> {
  const onTimeout = (): never => {
    throw new TimeLimitError(`no answer within ${timeoutMs} ms`)
  }
  return withTimeout(nodeTimers, timeoutMs, promise, onTimeout, signal)
}

/** The error with which `withinTime` rejects when the time is over. */
export class TimeLimitError extends Error {}
