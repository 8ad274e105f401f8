import { isPromise } from 'node:util/types'
import { warn } from './log.ts'

/**
 * Number of a function's promises whose values are inspected. A function that returns Observables shows it early, and
 * inspecting every value would cost each call or message a further promise.
 */
const PROMISES_INSPECTED = 1_000
/** Shortest time between two warnings of one function, in ms. */
const WARNING_INTERVAL_MS = 60_000

/** The part of an RxJS Observable that fenbu uses. */
export interface Observable {
  subscribe(observer: { next(value: unknown): void; error(error: unknown): void; complete(): void }): {
    unsubscribe(): void
  }
}

/** True for an Observable of any copy of RxJS, or of a library with its interop key. Never throws. */
export function isObservable(value: unknown): value is Observable {
  if (typeof value !== 'object' || value === null) return false
  try {
    const { subscribe, pipe } = value as { readonly subscribe?: unknown; readonly pipe?: unknown }
    return typeof subscribe === 'function' && (typeof pipe === 'function' || '@@observable' in value)
  } catch {
    return false
  }
}

/**
 * Wraps a function of the application so that it causes a warning when it returns an Observable, or a promise of one.
 * An Observable does nothing until it has a subscriber, so its work would be lost in silence. `what` names the function.
 */
export function warningOfObservables<Args extends readonly unknown[], Result>(
  what: string,
  handler: (...args: Args) => Result,
): (...args: Args) => Result {
  let promisesLeft = PROMISES_INSPECTED
  let quietUntilMs = 0

  const inspect = (value: unknown): void => {
    if (!isObservable(value) || performance.now() < quietUntilMs) return
    quietUntilMs = performance.now() + WARNING_INTERVAL_MS
    warn(
      `${what} returned an Observable, to which fenbu does not subscribe, so its work may not have run; return lastValueFrom(observable)`,
      { type: 'FenbuObservable' },
    )
  }

  return (...args) => {
    const result = handler(...args)
    if (promisesLeft > 0 && isPromise(result)) {
      promisesLeft--
      // The caller handles the rejection. A subclass may start work in its own `then`, so that one is not called.
      void Promise.prototype.then.call(result, inspect, () => {})
    } else inspect(result)
    return result
  }
}
