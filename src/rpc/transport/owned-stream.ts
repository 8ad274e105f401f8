import { AsyncContext } from '../../platform/async-context/index.ts'
import type { FenbuError } from '../../platform/base/index.ts'
import { rpcError } from '../core/index.ts'
import {
  alreadyRead,
  destroyNodeStream,
  ignore,
  isDisturbed,
  isReadOnce,
  iteratorOf,
  watchFailure,
} from './stream-kinds.ts'
import { StreamReader } from './stream-reader.ts'

/** Runs the code of a source in the async context that it belongs to. */
export type StreamScope = <Result>(action: () => Result) => Result

/** Sources that can be read only once and were closed unread. Another call must not take one for an empty stream. */
const closedUnread = new WeakSet<object>()

/** Iterators, and sources that can be read only once, that an upload has begun to read. */
const uploaded = new WeakSet<object>()

/** Returns a scope that runs code in the current async context. */
export function currentScope(): StreamScope {
  const context = AsyncContext.current()
  return (action) => context.resume(action)
}

/**
 * A stream that application code has handed to a call. From its construction, an error of the source cannot end the
 * process. Whoever constructs it must close it on every way out, which stops the source at once, whether it is unread or a
 * read is pending. The source may throw anything at any time, or never settle.
 */
export class OwnedStream implements AsyncIterableIterator<unknown> {
  /** Called when a Node stream fails, which it can do while nothing reads it. */
  onFailure: (error: unknown) => void = ignore
  /** The error with which the source has ended, if any. */
  thrown: { readonly error: unknown } | undefined
  readonly #source: AsyncIterable<unknown>
  readonly #scope: StreamScope
  /** Rejects the pending calls of `next`. */
  readonly #readers = new Set<(error: unknown) => void>()
  #iterator: AsyncIterator<unknown> | undefined
  #failure: { readonly error: unknown } | undefined
  #claimed = false
  #isUpload = false
  /** True once the source has reported its end or thrown. It needs no `return` then. */
  #exhausted = false
  #closing: Promise<void> | undefined

  constructor(source: AsyncIterable<unknown>, scope: StreamScope = (action) => action()) {
    this.#source = source
    this.#scope = scope
    try {
      if (closedUnread.has(source)) throw closed('an earlier call has closed this stream; pass a new one')
      watchFailure(source, (error) => this.#failed(error))
    } catch (error) {
      this.#failure = { error }
    }
  }

  /** Owns the upload of a call in the caller's async context. Reading fails if the source has had another reader. */
  static ofUpload(source: AsyncIterable<unknown>): OwnedStream {
    const stream = new OwnedStream(source, currentScope())
    stream.#isUpload = true
    return stream
  }

  /** The source, until this stream has begun to read it. */
  get unreadSource(): AsyncIterable<unknown> | undefined {
    return this.#iterator === undefined ? this.#source : undefined
  }

  /** Claims the stream for one reader. A second one would silently miss messages, so it is refused. */
  [Symbol.asyncIterator](): this {
    if (this.#claimed) throw alreadyRead()
    this.#claimed = true
    return this
  }

  /** Reads the next result and reports it, or the error, exactly once. Cheaper than `next`. */
  pull(ok: (result: IteratorResult<unknown>) => void, failed: (error: unknown) => void): void {
    const threw = (error: unknown): void => {
      this.#exhausted = true
      this.thrown = { error }
      failed(error)
    }
    const pulled = (result: IteratorResult<unknown>): void => {
      try {
        if (this.#closing !== undefined) throw cutOff()
        if (result.done) this.#exhausted = true
      } catch (error) {
        failed(error)
        return
      }
      ok(result)
    }
    try {
      Promise.resolve(this.#scope(this.#read)).then(pulled, threw)
    } catch (error) {
      threw(error)
    }
  }

  /** Rejects with `RPC_CANCELLED` once the stream is closed, so that a stream that was cut off never looks complete. */
  next(): Promise<IteratorResult<unknown>> {
    if (this.#exhausted) return Promise.resolve({ done: true, value: undefined })
    return new Promise((resolve, reject) => {
      this.#readers.add(reject)
      const settle = <Value>(settleWith: (value: Value) => void, value: Value): void => {
        this.#readers.delete(reject)
        settleWith(value)
      }
      this.pull(
        (result) => settle(resolve, result),
        (error) => settle(reject, error),
      )
    })
  }

  async return(): Promise<IteratorResult<unknown>> {
    await this.close()
    return { done: true, value: undefined }
  }

  /** Stops the source. Resolves when its `return` has settled, which for a generator may be never. Idempotent. */
  close(): Promise<void> {
    if (this.#closing === undefined) {
      // Set first: the source may call back while it stops.
      this.#closing = Promise.resolve()
      for (const reject of this.#readers) reject(cutOff())
      if (!this.#exhausted) this.#closing = this.#stop().catch(ignore)
    }
    return this.#closing
  }

  /**
   * Closes an upload whose call has ended. An unread generator holds nothing, and a handler's own upload ends with the
   * handler's call, so these two stay usable for another call.
   */
  release(): void {
    if (this.#iterator !== undefined || !isReusable(this.#source)) void this.close()
  }

  readonly #read = (): Promise<IteratorResult<unknown>> => {
    if (this.#failure !== undefined) throw this.#failure.error
    if (this.#closing !== undefined) throw cutOff()
    this.#iterator ??= this.#open()
    return this.#iterator.next()
  }

  #open(): AsyncIterator<unknown> {
    const source = this.#source
    if (!this.#isUpload) return iteratorOf(source)
    if (wasRead(source)) throw alreadyRead()

    // Some iterables, such as a readline interface, give every reader the same iterator.
    const iterator = iteratorOf(source)
    if (uploaded.has(iterator)) throw alreadyRead()
    uploaded.add(iterator)
    if (isReadOnce(source)) uploaded.add(source)
    return iterator
  }

  #failed(error: unknown): void {
    if (this.#closing !== undefined || this.#exhausted || this.#failure !== undefined) return
    this.#failure = { error }
    // A stream that only emits the error is still open.
    destroyNodeStream(this.#source)
    this.onFailure(error)
  }

  async #stop(): Promise<void> {
    await this.#scope(() => {
      const source = this.#source
      destroyNodeStream(source)
      if (this.#iterator !== undefined) return this.#iterator.return?.()
      const iterator: AsyncIterator<unknown> = iteratorOf(source)
      if (typeof iterator.return !== 'function') return undefined
      if (Object.is(iterator, source) || source instanceof Promise) closedUnread.add(source)
      return iterator.return()
    })
  }
}

/** True for a source that can be read only once, and of which an upload or the application is known to have taken a part. */
export function wasRead(source: object): boolean {
  return uploaded.has(source) || isDisturbed(source)
}

function isReusable(source: object): boolean {
  return (
    source instanceof StreamReader || Object.prototype.toString.call(source) === '[object AsyncGenerator]'
  )
}

function cutOff(): FenbuError {
  return closed('the stream was closed before its end')
}

function closed(message: string): FenbuError {
  return rpcError('RPC_CANCELLED', message)
}
