import type { ByteStream } from '../../base/index.ts'
import { ByteWriter } from '../../bytes/index.ts'
import type { BudgetShare } from './memory-budget.ts'
import type { SendStatistics } from './statistics.ts'

/** A slab of this size is flushed between two frames, before the tick ends. */
const SLAB_BYTES_MAX = 64 * 1024
/**
 * Largest single socket write. Only one is in flight, so that each completion is progress that the watchdog can see. A
 * larger slab is written in pieces, and its memory is not reused.
 */
const WRITE_BYTES_MAX = 256 * 1024
/**
 * Number of frames after which a long tick flushes early, doubling each time, so that the peer works on them while this
 * side writes more. With fewer, the system calls would cost more than that gains.
 */
const FRAMES_AHEAD = 32

export interface SenderLimits {
  readonly pauseReadingBytes: number
  readonly maxUnsentBytes: number
}

export interface SenderEvents {
  /** `choked` has changed, or the last unsent byte was sent. */
  changed(): void
  /** More than `maxUnsentBytes` are unsent. */
  overflowed(unsentBytes: number): void
}

/**
 * The sending side of a connection. It collects the writes of one tick in a buffer (the slab) and sends them with one
 * system call. It queues them while the peer does not read, and reports backpressure.
 *
 * An unsent byte is in one of three places, from the newest to the oldest: in the slab, in the queue of full slabs, or held by
 * the socket because the kernel has not accepted it yet. The socket gets the next write only when it holds nothing.
 */
export class Sender {
  readonly #socket: ByteStream
  readonly #limits: SenderLimits
  readonly #statistics: SendStatistics
  readonly #share: BudgetShare
  readonly #events: SenderEvents
  readonly #slab = new ByteWriter(0)
  /** Full slabs that wait for the socket. Empty while no write is in flight. */
  readonly #queue: Uint8Array[] = []
  #queuedBytes = 0
  /** Bytes that the socket holds. */
  #heldBytes = 0
  /** Bytes already sent of the slab that is being written. Its memory is freed only with its last piece. */
  #goneBytes = 0
  #scheduled = false
  /** Number of frames until the next early flush. */
  #framesLeft = FRAMES_AHEAD
  #framesAhead = FRAMES_AHEAD
  /** True if bytes were unsent at the last `#account`. */
  #hadUnsent = false
  #choked = false
  #ended = false

  constructor(
    socket: ByteStream,
    limits: SenderLimits,
    statistics: SendStatistics,
    share: BudgetShare,
    events: SenderEvents,
  ) {
    this.#socket = socket
    this.#limits = limits
    this.#statistics = statistics
    this.#share = share
    this.#events = events
  }

  /**
   * Returns the slab and schedules its flush: after the current poll phase if `polling`, so that asynchronous replies
   * join it, and otherwise after the current callbacks and promises. Call it once for each frame.
   */
  writer(polling: boolean): ByteWriter {
    if (--this.#framesLeft < 0) this.#sendAhead()
    return this.#schedule(polling)
  }

  /** Like `writer`, but flushes early only if the slab is full. */
  bulkWriter(polling: boolean): ByteWriter {
    this.relieve()
    return this.#schedule(polling)
  }

  #schedule(polling: boolean): ByteWriter {
    if (!this.#scheduled) {
      this.#scheduled = true
      if (polling && this.#socket.gathers !== false) setImmediate(this.flush)
      else process.nextTick(this.flush)
    }
    return this.#slab
  }

  get unsentBytes(): number {
    return this.#queuedBytes + this.#heldBytes + (this.#ended ? 0 : this.#slab.length)
  }

  /** Stream offset of the next byte to be written. */
  get writtenBytes(): number {
    return this.#statistics.bytesSent + this.#queuedBytes + this.#slab.length
  }

  /** Bytes that the operating system has accepted. */
  get takenBytes(): number {
    return this.#statistics.bytesSent - this.#heldBytes
  }

  /** True once more than `pauseReadingBytes` are unsent, until half of them are sent. */
  get choked(): boolean {
    return this.#choked
  }

  /** Flushes a full slab. Called between two frames, so that many replies in one tick do not need a large slab. */
  relieve(): void {
    if (this.#slab.length >= SLAB_BYTES_MAX) this.flush()
  }

  /** Hands the slab to the socket, or to the queue before it. */
  readonly flush = (): void => {
    this.#scheduled = false
    this.#framesLeft = FRAMES_AHEAD
    this.#framesAhead = FRAMES_AHEAD

    if (this.#ended) {
      this.#slab.reset()
      return
    }
    const { length } = this.#slab
    if (length === 0) return

    // While the socket is busy, the slab goes on collecting frames until it is full. `#onFlushed` sends it later.
    if (this.#heldBytes === 0) this.#sendSlab()
    else if (length >= SLAB_BYTES_MAX) this.#enqueue()
    this.#account()
  }

  /** Sends what was written, then ends this side of the socket. Later writes are discarded. */
  end(): void {
    if (this.#ended) return
    this.flush()
    this.#enqueue()
    this.#ended = true
    this.#account()
    if (this.unsentBytes === 0) this.#socket.end()
  }

  /** Drops everything. */
  close(): void {
    this.#ended = true
    this.#slab.take(0)
    this.#queue.length = 0
    this.#queuedBytes = 0
    this.#heldBytes = 0
    this.#share.release()
  }

  /** Frees the slab of an idle connection. */
  shrink(): void {
    if (this.#slab.length === 0) this.#slab.take(0)
  }

  /** Flushes early, within a tick. The scheduled `flush` still follows, and updates the counts. */
  #sendAhead(): void {
    this.#framesAhead *= 2
    this.#framesLeft = this.#framesAhead - 1
    if (this.#socket.gathers !== false && this.#heldBytes === 0 && this.#slab.length > 0 && !this.#ended)
      this.#sendSlab()
  }

  #sendSlab(): void {
    const { length } = this.#slab
    if (length > WRITE_BYTES_MAX) {
      this.#enqueue()
      return
    }

    this.#write(this.#slab.view())

    // If the kernel has copied the whole slab, its memory is reused. Otherwise the socket keeps it, and the slab gets new memory.
    if (this.#heldBytes === 0) this.#slab.reset()
    else this.#slab.take(Math.min(length, SLAB_BYTES_MAX))
  }

  #enqueue(): void {
    if (this.#slab.length === 0) return
    this.#queuedBytes += this.#slab.length
    this.#queue.push(this.#slab.take(SLAB_BYTES_MAX))
    this.#pump()
  }

  /** Writes the queue, and then the slab, for as long as the kernel accepts each write at once. */
  #pump(): void {
    while (this.#heldBytes === 0 && this.#queue.length > 0) this.#write(this.#nextPiece())
    if (this.#heldBytes === 0 && this.#slab.length > 0 && !this.#ended) this.#sendSlab()
  }

  #nextPiece(): Uint8Array {
    const front = this.#queue[0]!
    const piece = front.subarray(0, WRITE_BYTES_MAX)
    if (piece.length === front.length) this.#queue.shift()
    else this.#queue[0] = front.subarray(WRITE_BYTES_MAX)
    this.#queuedBytes -= piece.length
    return piece
  }

  #write(bytes: Uint8Array): void {
    this.#statistics.bytesSent += bytes.length
    this.#statistics.writes++
    this.#goneBytes = bytes.byteOffset
    this.#socket.write(bytes, this.#onFlushed)
    this.#heldBytes = this.#socket.writableLength
  }

  readonly #onFlushed = (): void => {
    if (this.#heldBytes === 0) return
    this.#heldBytes = this.#socket.writableLength
    this.#pump()
    this.#account()
    if (this.#ended && this.unsentBytes === 0) this.#socket.end()
  }

  /** Charges the unsent bytes to the memory budget, and reports an overflow or a change of the backpressure. */
  #account(): void {
    const { unsentBytes } = this
    this.#share.hold(this.#heldBytes === 0 ? 0 : unsentBytes + this.#goneBytes)
    if (unsentBytes > this.#limits.maxUnsentBytes) this.#events.overflowed(unsentBytes)

    // Backpressure begins above the limit and ends at half of it, so that it does not change with every write.
    const { pauseReadingBytes } = this.#limits
    const threshold = this.#choked ? pauseReadingBytes / 2 : pauseReadingBytes
    const choked = unsentBytes > threshold
    const emptied = this.#hadUnsent && unsentBytes === 0
    this.#hadUnsent = unsentBytes > 0
    if (choked === this.#choked && !emptied) return

    this.#choked = choked
    this.#events.changed()
  }
}
