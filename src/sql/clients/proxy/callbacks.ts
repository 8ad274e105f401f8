export type Callback = (error: unknown, ...results: unknown[]) => void

/** Separates the arguments of a driver method from its callback. */
export function withoutCallback(
  values: readonly unknown[],
): [values: unknown[], callback: Callback | undefined] {
  const at = values.findIndex((value) => typeof value === 'function')
  return at < 0 ? [[...values], undefined] : [values.slice(0, at), values[at] as Callback]
}

/** Resolves with the results that a driver passes to its callback. */
export function resultsOf(call: (callback: Callback) => unknown): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    call((error, ...results) => (error ? reject(error) : resolve(results)))
  })
}

/** Calls back outside of the promise chain, so that an exception of the callback is uncaught, as it is with the driver. */
export function callBack(results: Promise<readonly unknown[]>, callback: Callback): void {
  results.then(
    (values) => process.nextTick(callback, null, ...values),
    (error) => process.nextTick(callback, error),
  )
}

/** The same object with some members replaced. */
export function overriding<Target extends object>(target: Target, members: object): Target {
  return new Proxy(target, {
    get: (_, name) =>
      Object.hasOwn(members, name) && name in target ? Reflect.get(members, name) : Reflect.get(target, name),
  })
}

/** Replaces `release`: the connection returns to its pool when the transaction ends. */
export function ignoreRelease(): void {}
