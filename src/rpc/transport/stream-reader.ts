import { asExecuted, FRAMES, IncomingStream, type ReceivedMessage } from '../core/index.ts'
import type { CreditHolder, Multiplexer } from './multiplexer.ts'
import { alreadyRead } from './stream-kinds.ts'

/** The call that a stream reader belongs to. */
export interface ReaderOwner {
  /** True if unread messages may be buffered outside of the connection's window. A provider's peers get no such room. */
  readonly readsAhead?: boolean
  /** The consumer stopped reading before the end of the stream. */
  stopped(): void
}

interface Waiter {
  resolve(result: IteratorResult<unknown, undefined>): void
  reject(error: unknown): void
}

interface Message extends ReceivedMessage {
  /** True if its connection credit was returned on arrival. */
  readonly isReadAhead?: boolean
}

const DONE: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined })

/**
 * The async iterator over an incoming stream. Messages are buffered until they are read, and reading returns credit to
 * the sender, so flow control bounds the buffer.
 */
export class StreamReader implements AsyncIterableIterator<unknown, undefined>, CreditHolder {
  /** Number of complete messages received. */
  received = 0
  /** True once a consumer has asked for a message, or has left. */
  wasRead = false
  readonly #multiplexer: Multiplexer
  readonly #callId: number
  readonly #owner: ReaderOwner
  readonly #stream: IncomingStream
  readonly #waiters: Waiter[] = []
  #queue: Message[] = []
  #head = 0
  #failure: { readonly error: unknown } | undefined
  #stopped = false
  /** True once a new consumer would miss messages. */
  #sealed = false
  #credited = true
  /** True while the multiplexer is due to call `flushCredit`. */
  #holdsCredit = false
  /** The message that is being decompressed for the first waiter. */
  #unpacking: Message | undefined

  /** `before` is the reader of an earlier attempt that delivered nothing. Its pending reads move here. */
  constructor(multiplexer: Multiplexer, callId: number, owner: ReaderOwner, before?: StreamReader) {
    this.#multiplexer = multiplexer
    this.#callId = callId
    this.#owner = owner
    this.#stream = new IncomingStream(multiplexer.maxMessageBytes)
    if (before !== undefined) this.#waiters.push(...before.#waiters.splice(0))
  }

  /** A consumer may take a header with `next` and then iterate the rest, but not iterate again after the end. */
  [Symbol.asyncIterator](): this {
    if (this.#sealed || this.#stopped) throw alreadyRead()
    return this
  }

  /** Refuses new consumers. The current one can read on. */
  seal(): void {
    this.#sealed = true
  }

  /** Handles a DATA frame that has been charged to the connection. Throws `RPC_PROTOCOL_VIOLATION`. */
  data(piece: Uint8Array, flags: number, cost: number): void {
    if (this.#stopped) {
      this.#multiplexer.release(cost)
      return
    }
    const { fragment, compressed } = FRAMES.DATA.flags
    const message = this.#stream.receive(piece, (flags & fragment) !== 0, (flags & compressed) !== 0)
    if (message === undefined) return
    this.received++
    const waiter = this.#unpacking === undefined ? this.#waiters.shift() : undefined
    if (waiter !== undefined) this.#deliver(waiter, message)
    else {
      // Copy out of the receive buffer, which is reused. `slice()` of a Buffer would not copy.
      const bytes = message.bytes === piece ? new Uint8Array(piece) : message.bytes
      const isReadAhead = this.#owner.readsAhead === true && this.#multiplexer.readAhead(message.cost)
      this.#queue.push({ ...message, bytes, isReadAhead })
    }
  }

  /** Handles END. Throws `RPC_PROTOCOL_VIOLATION`. */
  end(): void {
    if (this.#stopped) return
    this.#stream.end()
    this.#finishWaiters()
  }

  /** Ends the stream with an error, which the consumer receives after the buffered messages. */
  fail(error: unknown): void {
    if (this.#stopped || this.#failure !== undefined) return
    this.#multiplexer.release(this.#stream.close())
    this.#failure = { error }
    this.#finishWaiters()
  }

  /** Ends the stream with an error and discards the buffered messages. */
  abort(error: unknown): void {
    this.#discard()
    this.fail(error)
  }

  /** Returns the credit of buffered messages to the connection, after the call has finished. They stay readable. */
  detach(): void {
    if (!this.#credited) return
    this.#credited = false
    this.#multiplexer.removeCreditHolder(this)
    this.#releaseUnread()
    if (this.#unpacking !== undefined) this.#release(this.#unpacking)
  }

  flushCredit(): void {
    this.#holdsCredit = false
    this.#grant(this.#stream.flush())
  }

  next(): Promise<IteratorResult<unknown, undefined>> {
    this.wasRead = true
    return new Promise((resolve, reject) => {
      const message = this.#unpacking === undefined ? this.#take() : undefined
      if (message !== undefined) this.#deliver({ resolve, reject }, message)
      else {
        this.#waiters.push({ resolve, reject })
        this.#finishWaiters()
      }
    })
  }

  return(): Promise<IteratorResult<unknown, undefined>> {
    this.wasRead = true
    this.#stop()
    return Promise.resolve(DONE)
  }

  #stop(): void {
    if (this.#stopped) return
    const ended = this.#stream.ended
    this.#discard()
    this.#stopped = true
    this.#finishWaiters()
    if (!ended) this.#owner.stopped()
  }

  #take(): Message | undefined {
    const message = this.#queue[this.#head]
    if (message === undefined) return undefined
    this.#head++
    if (this.#head === this.#queue.length) this.#clear()
    return message
  }

  #deliver(waiter: Waiter, message: Message): void {
    if (message.compressed) this.#unpack(waiter, message)
    else this.#decode(waiter, message, message.bytes)
  }

  /**
   * Messages are buffered compressed, which is the size that flow control counts. Each is decompressed only when read.
   */
  #unpack(waiter: Waiter, message: Message): void {
    this.#unpacking = message
    this.#multiplexer.unpack(
      message.bytes,
      () => true,
      (bytes) => {
        this.#unpacking = undefined
        if (this.#stopped) {
          this.#used(message)
          waiter.resolve(DONE)
        } else this.#decode(waiter, message, bytes)
        this.#serveWaiters()
      },
      (error) => {
        this.#unpacking = undefined
        this.#refuse(waiter, message, error)
      },
    )
  }

  /** Serves the reads that queued up during decompression, in order. */
  #serveWaiters(): void {
    while (this.#unpacking === undefined && this.#waiters.length > 0) {
      const message = this.#take()
      if (message === undefined) break
      this.#deliver(this.#waiters.shift()!, message)
    }
    this.#finishWaiters()
  }

  #decode(waiter: Waiter, message: Message, bytes: Uint8Array): void {
    let value: unknown
    try {
      value = this.#multiplexer.codec.decode(bytes, 0, bytes.length)
    } catch (error) {
      this.#refuse(waiter, message, error)
      return
    }
    waiter.resolve({ done: false, value })
    this.#used(message)
  }

  /** Ends the stream because a message cannot be decoded. */
  #refuse(waiter: Waiter, message: Message, error: unknown): void {
    this.#used(message)
    waiter.reject(asExecuted(error))
    this.#stop()
  }

  #used(message: Message): void {
    if (!this.#credited) return
    this.#grant(this.#stream.taken(message))
    this.#release(message)
    if (this.#holdsCredit) return
    this.#holdsCredit = true
    this.#multiplexer.addCreditHolder(this)
  }

  #grant(bytes: number): void {
    if (bytes > 0 && !this.#stream.ended) this.#multiplexer.credit(this.#callId, bytes)
  }

  #finishWaiters(): void {
    const more = this.#unpacking !== undefined || this.#head < this.#queue.length
    if (!this.#stopped && (!this.#stream.ended || more)) return
    for (const waiter of this.#waiters.splice(0)) {
      if (this.received > 0) this.#sealed = true
      const failure = this.#failure
      this.#failure = undefined
      if (failure === undefined) waiter.resolve(DONE)
      else {
        this.#stopped = true
        waiter.reject(failure.error)
      }
    }
  }

  #discard(): void {
    if (this.#credited) this.#releaseUnread()
    this.#clear()
  }

  #releaseUnread(): void {
    this.#multiplexer.release(this.#stream.close())
    for (let i = this.#head; i < this.#queue.length; i++) this.#release(this.#queue[i]!)
  }

  #release(message: Message): void {
    if (message.isReadAhead) this.#multiplexer.releaseReadAhead(message.cost)
    else this.#multiplexer.release(message.cost)
  }

  #clear(): void {
    this.#queue = []
    this.#head = 0
  }
}
