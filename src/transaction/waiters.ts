import type { Waiter } from './core/index.ts'

/** Calls a function of `core/` that takes a `Waiter`, and returns its result as a promise. */
export function toPromise<Value = void>(ask: (waiter: Waiter<Value>) => void): Promise<Value> {
  return new Promise((resolve, reject) => ask({ resolve, reject }))
}

/** Passes the result of a promise to a `Waiter`. */
export function toWaiter<Value>(waiter: Waiter<Value>, promise: Promise<Value>): void {
  promise.then(
    (value) => waiter.resolve(value),
    (error) => waiter.reject(error),
  )
}
