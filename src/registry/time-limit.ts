import { onAbort } from '../base/index.ts'

/**
 * Runs `wait` with a signal that aborts after `timeoutMs` or with `signal`. Rejects with the error that `late` creates,
 * the signal's reason, or the error of `wait`.
 */
export async function withinTime<Value>(
  { signal, timeoutMs }: { readonly signal?: AbortSignal | undefined; readonly timeoutMs: number },
  wait: (signal: AbortSignal) => Promise<Value>,
  late: (cause: unknown) => Error,
): Promise<Value> {
  const limit = new AbortController()
  const timeout = new Error(`nothing came within ${timeoutMs} ms`)
  const removeListener = onAbort(signal, (reason) => limit.abort(reason))
  const timer = setTimeout(() => limit.abort(timeout), timeoutMs)
  try {
    return await wait(limit.signal)
  } catch (cause) {
    if (cause === timeout) throw late(cause)
    throw cause
  } finally {
    clearTimeout(timer)
    removeListener()
  }
}
