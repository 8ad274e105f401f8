import { asExecuted, FRAMES, IncomingStream, type ReceivedMessage } from '../core/index.ts'
import type { Multiplexer } from './multiplexer.ts'

/** What the reading of a stream means for its call. */
export interface ReaderOwner {
  /** Nobody reads any more though the sender has not ended. */
  stopped(): void
}

interface Waiter {
  resolve(result: IteratorResult<unknown, undefined>): void
  reject(error: unknown): void
}

const DONE: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined })

/**
 * A stream as it is read: messages wait here until they are asked for, which gives their sender credit for more. What
 * waits is bounded by that credit.
 */
export class StreamReader implements AsyncIterableIterator<unknown, undefined> {
  /** Whole messages that arrived. */
  received = 0
  readonly #multiplexer: Multiplexer
  readonly #callId: number
  readonly #owner: ReaderOwner
  readonly #stream: IncomingStream
  readonly #waiters: Waiter[] = []
  #queue: ReceivedMessage[] = []
  #head = 0
  #failure: { readonly error: unknown } | undefined
  #stopped = false
  #credited = true
  /** The message that is being inflated, for whoever asked first. */
  #unpacking: ReceivedMessage | undefined

  /** `before`: what the same reader read from in an attempt that gave nothing. */
  constructor(multiplexer: Multiplexer, callId: number, owner: ReaderOwner, before?: StreamReader) {
    this.#multiplexer = multiplexer
    this.#callId = callId
    this.#owner = owner
    this.#stream = new IncomingStream(multiplexer.maxMessageBytes)
    if (before !== undefined) this.#waiters.push(...before.#waiters.splice(0))
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** One DATA frame, which the connection has been charged for. Throws `RPC_PROTOCOL_VIOLATION`. */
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
    // Of the receive buffer, which is used again; `slice()` of a Buffer would only point into it.
    else if (message.bytes === piece) this.#queue.push({ ...message, bytes: new Uint8Array(piece) })
    else this.#queue.push(message)
  }

  /** The sender has sent its last. Throws `RPC_PROTOCOL_VIOLATION`. */
  end(): void {
    if (this.#stopped) return
    this.#stream.end()
    this.#finishWaiters()
  }

  /** Nothing more comes; what is here can still be read, then it fails. */
  fail(error: unknown): void {
    if (this.#stopped || this.#failure !== undefined) return
    this.#multiplexer.release(this.#stream.close())
    this.#failure = { error }
    this.#finishWaiters()
  }

  /** The call is over: nothing more comes, and what is here is not read any more. */
  abort(error: unknown): void {
    this.#discard()
    this.fail(error)
  }

  /**
   * The call is over on its connection: what waits no longer counts there. It can be read as long as someone holds
   * on to this.
   */
  detach(): void {
    if (!this.#credited) return
    this.#credited = false
    this.#multiplexer.release(this.#stream.close() + this.#queuedCost() + (this.#unpacking?.cost ?? 0))
  }

  next(): Promise<IteratorResult<unknown, undefined>> {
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

  #take(): ReceivedMessage | undefined {
    const message = this.#queue[this.#head]
    if (message === undefined) return undefined
    this.#head++
    if (this.#head === this.#queue.length) this.#clear()
    return message
  }

  #deliver(waiter: Waiter, message: ReceivedMessage): void {
    if (message.compressed) this.#unpack(waiter, message)
    else this.#decode(waiter, message, message.bytes)
  }

  /** Messages wait as they crossed, which is what their credit counts: only the one that is asked for is inflated. */
  #unpack(waiter: Waiter, message: ReceivedMessage): void {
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

  /** Whoever asked meanwhile, in turn. */
  #serveWaiters(): void {
    while (this.#unpacking === undefined && this.#waiters.length > 0) {
      const message = this.#take()
      if (message === undefined) break
      this.#deliver(this.#waiters.shift()!, message)
    }
    this.#finishWaiters()
  }

  #decode(waiter: Waiter, message: ReceivedMessage, bytes: Uint8Array): void {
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

  /** The message cannot be read: the stream ends with it. */
  #refuse(waiter: Waiter, message: ReceivedMessage, error: unknown): void {
    this.#used(message)
    waiter.reject(asExecuted(error))
    this.#stop()
  }

  #used(message: ReceivedMessage): void {
    if (!this.#credited) return
    const due = this.#stream.taken(message)
    if (due > 0 && !this.#stream.ended) this.#multiplexer.credit(this.#callId, due)
    this.#multiplexer.release(message.cost)
  }

  #finishWaiters(): void {
    const more = this.#unpacking !== undefined || this.#head < this.#queue.length
    if (!this.#stopped && (!this.#stream.ended || more)) return
    for (const waiter of this.#waiters.splice(0)) {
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
    if (this.#credited) this.#multiplexer.release(this.#stream.close() + this.#queuedCost())
    this.#clear()
  }

  #queuedCost(): number {
    let cost = 0
    for (let i = this.#head; i < this.#queue.length; i++) cost += this.#queue[i]!.cost
    return cost
  }

  #clear(): void {
    this.#queue = []
    this.#head = 0
  }
}
