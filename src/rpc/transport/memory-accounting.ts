import { type BudgetShare, type Connection, hostError, type MemoryBudget } from '../../platform/host/index.ts'
import type { Bodies, ReceiveWindow, SendQueue } from '../core/index.ts'
import type { MemoryUsage } from './memory-usage.ts'

/** The buffers of a multiplexer. */
export interface BufferedBytes {
  /** Incomplete requests or results. */
  readonly bodies: Bodies
  /** Unread stream messages. */
  readonly received: ReceiveWindow
  /** Unwritten messages. */
  readonly queue: SendQueue
}

/**
 * Charges the buffered messages of one connection to the memory budgets that all connections share. When a budget is
 * exceeded, the connection that has gone longest without progress is closed, so a stalled peer cannot displace an
 * active one.
 */
export class MemoryAccounting {
  readonly #connection: Connection
  readonly #bytes: BufferedBytes
  readonly #incomingBudget: MemoryBudget
  readonly #incoming: BudgetShare
  readonly #outgoing: BudgetShare | undefined
  /** Bytes of bodies that are being compressed. */
  #packing = 0
  /** Bytes of stream messages that wait for credit. */
  #waiting = 0
  /** Bytes of unread stream messages whose connection credit was returned. */
  #readAhead = 0

  constructor(
    connection: Connection,
    bytes: BufferedBytes,
    incoming: MemoryBudget,
    outgoing: MemoryBudget | undefined,
  ) {
    this.#connection = connection
    this.#bytes = bytes
    this.#incomingBudget = incoming
    this.#incoming = incoming.share(() => this.#closeOverBudget(incoming))
    this.#outgoing = outgoing?.share(() => this.#closeOverBudget(outgoing))
  }

  get load(): MemoryUsage {
    const { bodies, received } = this.#bytes
    const unreadBytes = received.unread + this.#readAhead
    return { unfinishedBytes: bodies.bytes, unreadBytes, queuedBytes: this.queuedBytes }
  }

  /** Incoming bytes of all connections that share the budget, with those of the current batch. */
  get incomingBytesOfAll(): number {
    return this.#incomingBudget.heldBytes - this.#incoming.bytes + this.#incomingBytes
  }

  readsAhead(byBytes: number): void {
    this.#readAhead += byBytes
  }

  /** Total of all unwritten bytes. */
  get queuedBytes(): number {
    return this.#bytes.queue.bytes + this.#packing + this.#waiting
  }

  /** Adjusts the bytes being compressed. The next `sends` charges them. */
  packs(byBytes: number): void {
    this.#packing += byBytes
  }

  /** Adjusts the bytes that wait for stream credit. */
  waits(byBytes: number): void {
    this.#waiting += byBytes
    this.sends(0)
  }

  /** Charges the incoming bytes after a batch of frames. */
  received(): void {
    if (!this.#connection.closed) this.#incoming.hold(this.#incomingBytes)
  }

  /** Records progress: a message was completed or read. Bytes of the current batch are charged when it ends. */
  consumed(): void {
    const before = this.#incoming.bytes
    if (before === 0) return
    this.#incoming.hold(Math.min(before, this.#incomingBytes))
    this.#incoming.advance(before - this.#incoming.bytes)
  }

  /** Releases discarded bytes, which does not count as progress. */
  dropped(): void {
    this.#incoming.hold(Math.min(this.#incoming.bytes, this.#incomingBytes))
  }

  /** Updates the outgoing charge. `writtenBytes` counts as progress. */
  sends(writtenBytes: number): void {
    if (this.#outgoing === undefined || this.#connection.closed) return
    this.#outgoing.hold(this.queuedBytes)
    if (writtenBytes > 0) this.#outgoing.advance(writtenBytes)
  }

  /** Releases everything when the connection closes. */
  close(): void {
    this.#incoming.release()
    this.#outgoing?.release()
  }

  get #incomingBytes(): number {
    const { bodies, received } = this.#bytes
    return bodies.bytes + received.unread + this.#readAhead
  }

  #closeOverBudget({ maxBytes }: MemoryBudget): void {
    this.#connection.destroy(
      hostError(
        'HOST_OVER_BUDGET',
        `RPC connection to ${this.#connection.remoteAddress} closed: the buffered messages of all peers exceed ${maxBytes} bytes, and this one has stalled longest`,
      ),
    )
  }
}
