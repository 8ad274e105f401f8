/** Hears once how something ended, perhaps before the call that asked for it returns. Neither method throws. */
export interface Waiter<Value = void> {
  resolve(value: Value): void
  reject(error: unknown): void
}

/** Goes on with `resolve`, and hands a failure on to `waiter`. */
export function andThen<Value = void>(waiter: Waiter<never>, resolve: (value: Value) => void): Waiter<Value> {
  return { resolve, reject: (error) => waiter.reject(error) }
}
