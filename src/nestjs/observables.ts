import { isPromise } from 'node:util/types'
import { abortableWait, onAbort } from '../platform/base/index.ts'
import { isObservable, type Observable } from '../platform/telemetry/index.ts'
import { rpcError } from '../rpc/internal.ts'

/** Number of values of a streamed Observable that may wait for the caller. An Observable cannot be paused. */
const WAITING_VALUES_MAX = 10_000

/** Holds the signal of a call or message. It is read only for an Observable, because it is created on demand. */
interface Cancellable {
  readonly signal: AbortSignal
}

/** Converts an Observable to what its handler is expected to return. */
type Subscribe = (observable: Observable, signal: AbortSignal | undefined) => unknown

/** Subscribes if a handler's result is an Observable or a promise of one. Any other result is passed on. */
export function subscribed(result: unknown, subscribe: Subscribe, work: Cancellable | undefined): unknown {
  if (isObservable(result)) return subscribe(result, work?.signal)
  // A forwarded call is a promise and also a stream, and must stay both.
  if (!isPromise(result) || Symbol.asyncIterator in result) return result
  return result.then((value) => (isObservable(value) ? subscribe(value, work?.signal) : value))
}

/** Resolves with the last value when the Observable completes, or with undefined if it had none. An abort unsubscribes. */
export function lastValue(observable: Observable, signal: AbortSignal | undefined): Promise<unknown> {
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

/** Yields every value of the Observable, and then throws its error if it has one. An abort unsubscribes. */
export async function* allValues(
  observable: Observable,
  signal: AbortSignal | undefined,
): AsyncGenerator<unknown, void> {
  const waiting: unknown[] = []
  let end: { readonly error: unknown } | 'completed' | undefined
  let wake = (): void => {}
  const finish = (how: typeof end): void => {
    end ??= how
    wake()
  }

  const subscription = observable.subscribe({
    next(value) {
      if (end !== undefined) return
      if (waiting.length === WAITING_VALUES_MAX) return finish({ error: tooFast() })
      waiting.push(value)
      wake()
    },
    error: (error) => finish({ error }),
    complete: () => finish('completed'),
  })
  const removeListener = onAbort(signal, (error) => finish({ error }))

  try {
    for (;;) {
      while (waiting.length > 0) yield waiting.shift()
      if (end === 'completed') return
      if (end !== undefined) throw end.error
      await new Promise<void>((resolve) => {
        wake = resolve
      })
    }
  } finally {
    removeListener()
    subscription.unsubscribe()
  }
}

function tooFast(): Error {
  return rpcError(
    'RPC_STREAM_STALLED',
    `the Observable is ${WAITING_VALUES_MAX} values ahead of the caller; return an async generator, which waits for it`,
  )
}
