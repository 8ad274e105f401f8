import type { Waiter } from './core/index.ts'

/** What a core tells a waiter, as a promise. */
export function toPromise<Value = void>(ask: (waiter: Waiter<Value>) => void): Promise<Value> {
  return new Promise((resolve, reject) => ask({ resolve, reject }))
}

/** The other way round. */
export function toWaiter<Value>(waiter: Waiter<Value>, promise: Promise<Value>): void {
  promise.then(
    (value) => waiter.resolve(value),
    (error) => waiter.reject(error),
  )
}
