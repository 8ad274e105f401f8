// An Observable does nothing until it has a subscriber, so fenbu subscribes wherever it awaits a function of the application.
import { abortableWait, isThenable } from './async.ts'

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
    // The proxy of a service returns a function for every name, so the members must also exist.
    if (!('subscribe' in value) || typeof value.subscribe !== 'function') return false
    return ('pipe' in value && typeof value.pipe === 'function') || '@@observable' in value
  } catch {
    return false
  }
}

/**
 * Passes on the result of a function. If that is an Observable or a promise of one, `subscribe` converts it, in the async
 * context of this call. The type stays that of the function, whose declaration does not mention Observables.
 */
export function subscribed<Result>(
  result: Result,
  subscribe: (observable: Observable) => unknown = lastValue,
): Result {
  if (isObservable(result)) return subscribe(result) as Result
  // A forwarded call is a promise and also a stream, and must stay both.
  if (!isThenable(result) || Symbol.asyncIterator in result) return result
  return Promise.resolve(result).then((value) => (isObservable(value) ? subscribe(value) : value)) as Result
}

/**
 * Resolves with the last value when the Observable completes, or with undefined if it had none. An abort unsubscribes. That
 * does not stop one such as `from(promise)`, so pass no signal where a rollback or a compensation waits for the work to end.
 */
export function lastValue(observable: Observable, signal?: AbortSignal): Promise<unknown> {
  return abortableWait(signal, (resolve, reject) => {
    let last: unknown
    const subscription = observable.subscribe({
      next(value) {
        last = value
      },
      error: reject,
      complete: () => resolve(last),
    })
    return () => subscription.unsubscribe()
  })
}
