import { OutgoingStream } from '../core/index.ts'
import type { OnPacked } from './compression.ts'
import type { Multiplexer } from './multiplexer.ts'
import type { OwnedStream } from './owned-stream.ts'

/** The call that a stream writer belongs to. */
export interface WriterOwner {
  /** The next message started or stopped waiting for credit. Credit that is too little for it starts a new wait. */
  stalled(waiting: boolean): void
  /** All messages were sent. */
  ended(): void
  /** The source threw, or a message cannot be encoded. */
  failed(error: unknown): void
  /** The source has stopped running. Always called exactly once, last. */
  finished(): void
}

/** Sends a stream. It pulls the next message only after the previous one is written. */
export class StreamWriter {
  readonly #multiplexer: Multiplexer
  readonly #callId: number
  readonly #source: OwnedStream
  readonly #owner: WriterOwner
  readonly #stream: OutgoingStream
  /** True if the pending message is compressed. */
  #compressed = false
  #stopped = false

  constructor(
    multiplexer: Multiplexer,
    callId: number,
    source: OwnedStream,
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
      this.#source[Symbol.asyncIterator]()
    } catch (error) {
      this.#failed(error)
      return
    }
    this.#pull()
  }

  /** Handles CREDIT for the stream. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(bytes: number): void {
    const message = this.#stream.grant(bytes)
    if (message === undefined) {
      if (bytes > 0 && this.#stream.heldBytes > 0) this.#owner.stalled(true)
      return
    }
    this.#multiplexer.waits(-message.length)
    this.#owner.stalled(false)
    this.#send(message)
  }

  /** Cancels the stream and closes the source. */
  stop(): void {
    if (this.#stopped) return
    this.#stopped = true
    this.#multiplexer.drop(this.#callId)
    this.#multiplexer.waits(-this.#stream.heldBytes)
    this.#stream.close()
    this.#closeSource()
  }

  #pull(): void {
    this.#source.pull(this.#pulled, this.#failed)
  }

  readonly #pulled = (result: IteratorResult<unknown>): void => {
    if (this.#stopped) return
    let message: Uint8Array | undefined
    try {
      if (!result.done) message = this.#multiplexer.encode(result.value)
    } catch (error) {
      this.#failed(error)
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

  #send(bytes: Uint8Array): void {
    const callId = this.#callId
    const compressed = this.#compressed
    const sent = this.#sent
    this.#multiplexer.send({ callId, type: 'DATA', bytes, compressed, sent })
  }

  readonly #sent = (): void => {
    if (!this.#stopped) this.#pull()
  }

  #ended(): void {
    this.#stopped = true
    this.#owner.ended()
    this.#owner.finished()
  }

  readonly #failed = (error: unknown): void => {
    if (this.#stopped) return
    this.#stopped = true
    this.#owner.failed(error)
    this.#closeSource()
  }

  #closeSource(): void {
    void this.#source.close().then(() => this.#owner.finished())
  }
}
