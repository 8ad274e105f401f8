/** A completion callback. It is called once, possibly before the request returns. Neither method throws. */
export interface Waiter<Value = void> {
  resolve(value: Value): void
  reject(error: unknown): void
}

/** A waiter that continues with `resolve`, and passes a failure on to `waiter`. */
export function andThen<Value = void>(waiter: Waiter<never>, resolve: (value: Value) => void): Waiter<Value> {
  return { resolve, reject: (error) => waiter.reject(error) }
}
