import { rpcError } from '../../core/index.ts'

/**
 * A call in flight: a promise of the result that is also async-iterable, for streaming methods. The provider decides
 * which form applies. Iterating a single value fails with `RPC_NOT_A_STREAM`, and awaiting a stream fails with
 * `RPC_IS_A_STREAM`. All iterators of a call read the same stream.
 */
export type Call<Result> = Promise<Result> & AsyncIterable<unknown>

/** The source of a call's stream messages. */
export interface StreamSource {
  /** Undefined until the provider responds with a stream. */
  readonly messages: AsyncIterator<unknown> | undefined
  /** The caller has started iterating, so failures also reach it through the iterator. */
  readingStarted(): void
  /** The caller stopped iterating before the stream was opened. */
  stop(): void
}

const SOURCE = Symbol('source')

interface Sourced {
  [SOURCE]?: StreamSource | undefined
  [Symbol.asyncIterator]: typeof iterate
}

/**
 * Turns a native promise into a `Call` by adding two properties. Awaiting a Promise subclass would cost three times as
 * much. `source` is undefined for a call that failed before it started.
 */
export function asCall<Result>(promise: Promise<Result>, source: StreamSource | undefined): Call<Result> {
  const call = promise as Promise<Result> & Sourced
  call[SOURCE] = source
  call[Symbol.asyncIterator] = iterate
  return call
}

export function sourceOf(call: Call<unknown>): StreamSource | undefined {
  return (call as Promise<unknown> & Sourced)[SOURCE]
}

/** A caller that iterates receives the failure from the iterator and need not await the promise too. */
export function suppressUnhandledRejection(call: Promise<unknown>): void {
  call.catch(() => {})
}

function iterate(this: Promise<unknown> & Sourced): AsyncIterator<unknown, undefined> {
  suppressUnhandledRejection(this)
  this[SOURCE]?.readingStarted()
  return new CallIterator(this, this[SOURCE])
}

class CallIterator implements AsyncIterator<unknown, undefined> {
  readonly #call: Promise<unknown>
  readonly #source: StreamSource | undefined

  constructor(call: Promise<unknown>, source: StreamSource | undefined) {
    this.#call = call
    this.#source = source
  }

  next(): Promise<IteratorResult<unknown, undefined>> {
    return this.#source?.messages?.next() ?? this.#first()
  }

  async return(): Promise<IteratorResult<unknown, undefined>> {
    const messages = this.#source?.messages
    if (messages === undefined) this.#source?.stop()
    else await messages.return?.()
    return { done: true, value: undefined }
  }

  async #first(): Promise<IteratorResult<unknown, undefined>> {
    try {
      await this.#call
    } catch (error) {
      const messages = this.#source?.messages
      if (messages === undefined) throw error
      return messages.next()
    }
    throw rpcError('RPC_NOT_A_STREAM', 'the method returns a single value: use await instead of for await')
  }
}
