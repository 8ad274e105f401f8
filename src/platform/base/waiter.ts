/** A completion callback. It is called once, possibly before the request returns. Neither method throws. */
export interface Waiter<Value = void> {
  resolve(value: Value): void
  reject(error: unknown): void
}

/** A waiter that continues with `resolve`, and passes a failure on to `waiter`. */
export function andThen<Value = void>(waiter: Waiter<never>, resolve: (value: Value) => void): Waiter<Value> {
  return { resolve, reject: (error) => waiter.reject(error) }
}

/** Calls a function of a pure core that takes a `Waiter`, and returns its result as a promise. */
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
