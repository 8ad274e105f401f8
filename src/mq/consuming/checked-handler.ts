import { checkFunction, lastValue, subscribed } from '../../platform/base/index.ts'

/** Validates the handler of a consumer, and subscribes to the Observables that it returns. Throws `OPTION_INVALID`. */
export function checkedHandler<Body, Context extends object>(
  where: string,
  handler: (body: Body, context: Context) => unknown,
): (body: Body, context: Context) => unknown {
  checkFunction(where, 'handler', handler)
  // The delivery, which is passed as a third argument, is internal.
  return (body, context) =>
    subscribed(handler(body, context), (observable) => {
      // A signal is created at its first use. A batch has a list of contexts, and no common signal.
      const { signal } = context as { readonly signal?: AbortSignal }
      return lastValue(observable, signal)
    })
}
