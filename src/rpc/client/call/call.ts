import { rpcError } from '../../core/index.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'

/**
 * A call that was sent: a promise of its result, which can also be iterated where the method streams. Which of both
 * it is, the provider decides: iterating one value fails with `RPC_NOT_A_STREAM`, awaiting a stream with
 * `RPC_IS_A_STREAM`. It is one stream, however often it is iterated.
 */
export type Call<Result> = Promise<Result> & AsyncIterable<unknown>

/** Where the messages of a call come from. */
export interface StreamSource {
  /** Undefined until the provider answered with a stream. */
  readonly messages: StreamReader | undefined
  /** Someone reads: the promise is no longer the only way to hear of a failure. */
  readingStarted(): void
  /** Nobody reads before there was anything to read. */
  stop(): void
}

const SOURCE = Symbol('source')

interface Sourced {
  [SOURCE]?: StreamSource | undefined
  [Symbol.asyncIterator]: typeof iterate
}

/**
 * Makes a call of a promise: one of the language itself with two properties more, since awaiting a subclass costs three
 * times as much. `source`: undefined for a call that was never made.
 */
export function asCall<Result>(promise: Promise<Result>, source: StreamSource | undefined): Call<Result> {
  const call = promise as Promise<Result> & Sourced
  call[SOURCE] = source
  call[Symbol.asyncIterator] = iterate
  return call
}

/** Whoever may hear of the failure by reading need not await the call, too. */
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
    if (messages !== undefined) return messages.return()
    this.#source?.stop()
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
    throw rpcError('RPC_NOT_A_STREAM', 'the method answers with one value: use await instead of for await')
  }
}
