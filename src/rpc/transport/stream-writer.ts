import { OutgoingStream } from '../core/index.ts'
import type { OnPacked } from './compression.ts'
import type { Multiplexer } from './multiplexer.ts'

/** What the sending of a stream means for its call. */
export interface WriterOwner {
  /** Runs code of the source as part of its call. */
  run<Result>(action: () => Result): Result
  /** Its next message waits for credit, or no longer does. */
  stalled(waiting: boolean): void
  /** Everything was sent. */
  ended(): void
  /** The source failed, or a message cannot cross. */
  failed(error: unknown): void
  /** The source runs no more, whatever it did: told once, last. */
  finished(): void
}

/**
 * A stream as it is sent: asks the source for one message at a time, the next when the one before has been written.
 * The source is somebody else's code, and may throw anything at any time, or never answer.
 */
export class StreamWriter {
  readonly #multiplexer: Multiplexer
  readonly #callId: number
  readonly #source: AsyncIterable<unknown>
  readonly #owner: WriterOwner
  readonly #stream: OutgoingStream
  #iterator: AsyncIterator<unknown> | undefined
  #pulling = false
  /** The message that is on its way is compressed. */
  #compressed = false
  /** A source that has no `return` has given its last answer. */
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

  /** CREDIT of the stream came. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(bytes: number): void {
    const message = this.#stream.grant(bytes)
    if (message === undefined) return
    this.#multiplexer.waits(-message.length)
    this.#owner.stalled(false)
    this.#send(message)
  }

  /** Nobody wants the rest: the source is told by its `return`. */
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

  /** What fails by itself has nothing left to be told. */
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
    // Without one, a source that was asked is waited for.
    return this.#pulling ? new Promise<void>((resolve) => (this.#answered = resolve)) : undefined
  }

  readonly #finish = (): void => {
    if (this.#finished) return
    this.#finished = true
    this.#owner.finished()
  }
}

/** Runs what is not ours and hears once what came of it, later, also if it throws at once. */
function settle(action: () => unknown, ok: (value: unknown) => void, failed: (error: unknown) => void): void {
  try {
    Promise.resolve(action()).then(ok, failed)
  } catch (error) {
    failed(error)
  }
}
