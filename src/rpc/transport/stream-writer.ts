import { OutgoingStream } from '../core/index.ts'
import type { OnPacked } from './compression.ts'
import type { Multiplexer } from './multiplexer.ts'

/** The call that a stream writer belongs to. */
export interface WriterOwner {
  /** Runs the source's code in the context of the call. */
  run<Result>(action: () => Result): Result
  /** The next message started or stopped waiting for credit. */
  stalled(waiting: boolean): void
  /** All messages were sent. */
  ended(): void
  /** The source threw, or a message cannot be encoded. */
  failed(error: unknown): void
  /** The source has stopped running. Always called exactly once, last. */
  finished(): void
}

/**
 * Sends an async iterable as a stream. It pulls the next message only after the previous one is written. The source is
 * application code, which may throw anything at any time, or never settle.
 */
export class StreamWriter {
  readonly #multiplexer: Multiplexer
  readonly #callId: number
  readonly #source: AsyncIterable<unknown>
  readonly #owner: WriterOwner
  readonly #stream: OutgoingStream
  #iterator: AsyncIterator<unknown> | undefined
  #pulling = false
  /** True if the pending message is compressed. */
  #compressed = false
  /** Called when the last `next()` of a source without `return` settles. */
  #answered: () => void = () => {}
  #stopped = false
  #finished = false

  constructor(
    multiplexer: Multiplexer,
    callId: number,
    source: AsyncIterable<unknown>,
    creditBytes: number,
    owner: WriterOwner,
  ) {
    this.#multiplexer = multiplexer
    this.#callId = callId
    this.#source = source
    this.#owner = owner
    this.#stream = new OutgoingStream(creditBytes)
  }

  start(): void {
    try {
      this.#iterator = this.#owner.run(() => this.#source[Symbol.asyncIterator]())
    } catch (error) {
      this.#failed(error)
      return
    }
    this.#pull()
  }

  /** Handles CREDIT for the stream. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(bytes: number): void {
    const message = this.#stream.grant(bytes)
    if (message === undefined) return
    this.#multiplexer.waits(-message.length)
    this.#owner.stalled(false)
    this.#send(message)
  }

  /** Cancels the stream and calls the source's `return`. */
  stop(): void {
    if (this.#stopped) return
    this.#stopped = true
    this.#multiplexer.drop(this.#callId)
    this.#multiplexer.waits(-this.#stream.heldBytes)
    this.#stream.close()
    this.#closeSource()
  }

  #pull(): void {
    this.#pulling = true
    settle(() => this.#owner.run(() => this.#iterator!.next()), this.#pulled, this.#nextFailed)
  }

  readonly #pulled = (result: unknown): void => {
    this.#pulling = false
    if (this.#stopped) {
      this.#answered()
      return
    }
    let message: Uint8Array | undefined
    try {
      const { done, value } = result as IteratorResult<unknown>
      if (!done) message = this.#multiplexer.encode(value)
    } catch (error) {
      this.#stopped = true
      this.#owner.failed(error)
      this.#closeSource()
      return
    }
    if (message === undefined) this.#ended()
    else this.#multiplexer.pack(message, this.#wanted, this.#packed)
  }

  readonly #wanted = (): boolean => !this.#stopped

  readonly #packed: OnPacked = (bytes, compressed) => {
    this.#compressed = compressed
    if (this.#stream.offer(bytes)) this.#send(bytes)
    else {
      this.#owner.stalled(true)
      this.#multiplexer.waits(bytes.length)
    }
  }

  readonly #nextFailed = (error: unknown): void => {
    this.#pulling = false
    if (this.#stopped) this.#answered()
    else this.#failed(error)
  }

  #send(bytes: Uint8Array): void {
    const [callId, compressed, sent] = [this.#callId, this.#compressed, this.#sent]
    this.#multiplexer.send({ callId, type: 'DATA', bytes, compressed, sent })
  }

  readonly #sent = (): void => {
    if (!this.#stopped) this.#pull()
  }

  #ended(): void {
    this.#stopped = true
    this.#owner.ended()
    this.#finish()
  }

  /** A source that threw needs no `return`. */
  #failed(error: unknown): void {
    this.#stopped = true
    this.#owner.failed(error)
    this.#finish()
  }

  #closeSource(): void {
    if (this.#iterator === undefined) {
      this.#finish()
      return
    }
    settle(() => this.#owner.run(this.#return), this.#finish, this.#finish)
  }

  readonly #return = (): unknown => {
    const iterator = this.#iterator!
    if (typeof iterator.return === 'function') return iterator.return()
    // Without `return`, wait for the pending `next()`.
    return this.#pulling ? new Promise<void>((resolve) => (this.#answered = resolve)) : undefined
  }

  readonly #finish = (): void => {
    if (this.#finished) return
    this.#finished = true
    this.#owner.finished()
  }
}

/** Runs application code and reports its result or error exactly once, also if it throws synchronously. */
function settle(action: () => unknown, ok: (value: unknown) => void, failed: (error: unknown) => void): void {
  try {
    Promise.resolve(action()).then(ok, failed)
  } catch (error) {
    failed(error)
  }
}
