import { type Observable, onAbort } from '../../../platform/base/index.ts'
import { rpcError } from '../../core/shared.ts'

/** Number of values of a streamed Observable that may wait for the caller. An Observable cannot be paused. */
const WAITING_VALUES_MAX = 10_000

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
