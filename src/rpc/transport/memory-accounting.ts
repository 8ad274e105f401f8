import { type BudgetShare, type Connection, hostError, type MemoryBudget } from '../../host/index.ts'
import type { Bodies, ReceiveWindow, SendQueue } from '../core/index.ts'
import type { MemoryUsage } from './memory-usage.ts'

/** Where the bytes of a line are. */
export interface BufferedBytes {
  /** Came, and not whole. */
  readonly bodies: Bodies
  /** Came, and not read. */
  readonly received: ReceiveWindow
  /** Not written. */
  readonly queue: SendQueue
}

/**
 * What the messages of one connection hold of this process, and of the budgets that all connections share. Above a
 * budget the connection goes that has not got on with as much as it holds for longest: whoever reads, or is read, is not
 * given up for one who stalls.
 */
export class MemoryAccounting {
  readonly #connection: Connection
  readonly #bytes: BufferedBytes
  readonly #incoming: BudgetShare
  readonly #outgoing: BudgetShare | undefined
  /** Of bodies that are being compressed. */
  #packing = 0
  /** Of messages of streams that wait for credit. */
  #waiting = 0

  constructor(
    connection: Connection,
    bytes: BufferedBytes,
    incoming: MemoryBudget,
    outgoing: MemoryBudget | undefined,
  ) {
    this.#connection = connection
    this.#bytes = bytes
    this.#incoming = incoming.share(() => this.#closeOverBudget(incoming))
    this.#outgoing = outgoing?.share(() => this.#closeOverBudget(outgoing))
  }

  get load(): MemoryUsage {
    const { bodies, received } = this.#bytes
    return { unfinishedBytes: bodies.bytes, unreadBytes: received.unread, queuedBytes: this.queuedBytes }
  }

  /** Of all that is to be sent, and not written. */
  get queuedBytes(): number {
    return this.#bytes.queue.bytes + this.#packing + this.#waiting
  }

  /** So many bytes more are being compressed, or fewer; `sends` counts them. */
  packs(byBytes: number): void {
    this.#packing += byBytes
  }

  /** So many bytes more wait for the credit of their stream, or fewer. */
  waits(byBytes: number): void {
    this.#waiting += byBytes
    this.sends(0)
  }

  /** The frames of a turn have come. */
  received(): void {
    if (!this.#connection.closed) this.#incoming.hold(this.#incomingBytes)
  }

  /** Some of what came is whole or read. What came since the last turn is counted at its end. */
  consumed(): void {
    const before = this.#incoming.bytes
    if (before === 0) return
    this.#incoming.hold(Math.min(before, this.#incomingBytes))
    this.#incoming.advance(before - this.#incoming.bytes)
  }

  /** Nobody waits any more for some of what came, which is no step forward. */
  dropped(): void {
    this.#incoming.hold(Math.min(this.#incoming.bytes, this.#incomingBytes))
  }

  /** What is to be sent has changed; so much of it was written. */
  sends(writtenBytes: number): void {
    if (this.#outgoing === undefined || this.#connection.closed) return
    this.#outgoing.hold(this.queuedBytes)
    if (writtenBytes > 0) this.#outgoing.advance(writtenBytes)
  }

  /** The connection is gone. */
  close(): void {
    this.#incoming.release()
    this.#outgoing?.release()
  }

  get #incomingBytes(): number {
    const { bodies, received } = this.#bytes
    return bodies.bytes + received.unread
  }

  #closeOverBudget({ maxBytes }: MemoryBudget): void {
    this.#connection.destroy(
      hostError(
        'HOST_OVER_BUDGET',
        `RPC connection to ${this.#connection.remoteAddress}: the messages of all peers together hold more than ${maxBytes} bytes, and those of this one the longest`,
      ),
    )
  }
}
