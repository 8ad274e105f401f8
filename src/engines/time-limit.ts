/** The value, or an error once the time is over or with the signal's reason. What was asked goes on. */
export function withinTime<Value>(
  promise: Promise<Value>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const end = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
    }
    const fail = (error: unknown): void => {
      end()
      reject(error)
    }
    const onAbort = (): void => fail(signal?.reason)
    const timer = setTimeout(() => fail(new TimeLimitError(`no answer within ${timeoutMs} ms`)), timeoutMs)
    signal?.addEventListener('abort', onAbort)
    promise.then((value) => {
      end()
      resolve(value)
    }, fail)
    // A value that is there already comes first.
    if (signal?.aborted) queueMicrotask(onAbort)
  })
}

/** The error with which `withinTime` rejects when the time is over. */
export class TimeLimitError extends Error {}
