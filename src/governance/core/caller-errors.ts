/** What of one caller caused an error: its deadline or cancellation, or its key, which is over a per-key limit. */
export type CallerCause = 'deadline' | 'key'

/** Depth to which the causes of an error are searched. */
const CAUSES_MAX = 4

const callerErrors = new WeakMap<object, CallerCause>()

/** Marks an error that says nothing about the callee's health, so that it changes no state that callers share. */
export function causedByCaller<Failure extends object>(
  error: Failure,
  cause: CallerCause = 'deadline',
): Failure {
  callerErrors.set(error, cause)
  return error
}

/** Returns the mark of `causedByCaller` on an error, or on one that it wraps, as Node's `AbortError` does. */
export function callerCauseOf(error: unknown): CallerCause | undefined {
  let cause = error
  try {
    for (let depth = 0; depth < CAUSES_MAX && typeof cause === 'object' && cause !== null; depth++) {
      if (callerErrors.has(cause)) return callerErrors.get(cause)
      cause = (cause as Error).cause
    }
  } catch {
    // An application may throw a value whose getters throw.
  }
  return undefined
}
