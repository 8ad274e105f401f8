/** The members of `AsyncLocalStorage` that fenbu uses. The published declarations must compile without the types of Node. */
export interface ContextStore<Value> {
  getStore(): Value | undefined
  run<Result, Values extends unknown[]>(
    value: Value,
    action: (...values: Values) => Result,
    ...values: Values
  ): Result
}
