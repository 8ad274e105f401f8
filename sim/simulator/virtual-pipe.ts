import { assert, type Random, type Timer } from '../../src/platform/base/index.ts'
import { later } from './later.ts'
import { below, between, chance } from './random.ts'
import type { VirtualTime } from './virtual-time.ts'

/** The receiving end of a pipe. */
export interface PipeReader {
  /** True while it accepts data. */
  readonly reading: boolean
  data(chunk: Uint8Array): void
  peerEnded(): void
  /** Reports a socket error code. */
  broken(code: string): void
}

/** Observes every byte when it is sent and when it arrives. */
export interface PipeWatcher {
  sent(bytes: Uint8Array): void
  arrived(bytes: Uint8Array): void
}

/** Parameters of one direction of a connection. */
export interface PipeOptions {
  /** Maximum latency, in ms. */
  readonly delayMsMax: number
  /** Maximum bytes in flight or unread; the rest waits at the sender. */
  readonly capacityBytes: number
  /** Probability that a chunk is split at a random offset. */
  readonly splitting: number
}

/** Maximum size of one socket read. */
const READ_BYTES_MAX = 64 * 1024
/** Size limit of the tiny chunks that split length prefixes and headers. */
const TINY_BYTES_MAX = 8

/** One direction of a virtual connection: an ordered byte stream with its own chunk boundaries and limited capacity. */
export class VirtualPipe {
  readonly #time: VirtualTime
  readonly #random: Random
  readonly #options: PipeOptions
  readonly #queue: Uint8Array[] = []
  #queuedBytes = 0
  /**
   * Data that is not accepted yet. It is not copied: like a socket, the pipe reads the buffer only when it has
   * capacity.
   */
  #held: Uint8Array = NOTHING
  #taken: () => void = () => {}
  #reader: PipeReader | undefined
  #watcher: PipeWatcher | undefined
  #delivery: Timer | undefined
  #onEnd: (() => void) | undefined
  /** The event that follows the last byte. */
  #last: 'nothing' | 'end' | 'reset' = 'nothing'
  #ended = false
  #stalled = false
  /** True once nothing more will be delivered. */
  #broken = false
  #whenLate: (() => void) | undefined

  constructor(time: VirtualTime, random: Random, options: PipeOptions) {
    this.#time = time
    this.#random = random
    this.#options = options
  }

  get heldBytes(): number {
    return this.#held.length
  }

  /** Bytes in flight. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  readBy(reader: PipeReader): void {
    this.#reader = reader
    this.deliver()
  }

  watchedBy(watcher: PipeWatcher): void {
    this.#watcher = watcher
  }

  write(bytes: Uint8Array, taken: () => void): void {
    this.#watcher?.sent(bytes)
    if (this.#broken) {
      this.#late()
      return
    }
    assert(this.#held.length === 0, 'one write at a time')
    // Nothing arrives after an injected end of stream.
    if (this.#last !== 'nothing') {
      later(taken)
      return
    }
    this.#held = bytes
    this.#take()
    if (this.#held.length === 0) later(taken)
    else this.#taken = taken
    this.deliver()
  }

  /** Ends the stream. `done` is called once all earlier data is accepted. */
  end(done: () => void): void {
    this.#onEnd = done
    this.#endIfTaken()
    this.deliver()
  }

  /** Handles a closed sender. Accepted data still arrives, unless `reset` is set. */
  abandon(reset: boolean): void {
    this.#held = NOTHING
    if (reset) this.reset()
    else {
      if (this.#last === 'nothing') this.#last = 'end'
      this.deliver()
    }
  }

  /** Handles a closed reader. Returns true if data was left unread; `whenLate` is called if more is written. */
  discard(whenLate: () => void): boolean {
    const unread = this.#queuedBytes + this.#held.length > 0
    this.#break()
    this.#whenLate = whenLate
    return unread
  }

  /** Nothing gets through until `resume`. */
  stall(): void {
    this.#stalled = true
    this.#delivery?.cancel()
    this.#delivery = undefined
  }

  resume(): void {
    this.#stalled = false
    this.deliver()
  }

  /** Injects an end of stream at a random point of the in-flight data, unnoticed by the sender. */
  cutShort(): void {
    if (this.#broken || this.#last !== 'nothing') return
    this.#truncate(below(this.#random, this.#queuedBytes + 1))
    this.#last = 'end'
    if (this.#held.length > 0) {
      this.#held = NOTHING
      later(this.#taken)
    }
    this.deliver()
  }

  /** Resets the pipe: a part of the in-flight data may still arrive, then the reader gets ECONNRESET. */
  reset(): void {
    if (this.#broken || this.#last === 'reset') return
    this.#held = NOTHING
    this.#truncate(chance(this.#random, 0.5) ? below(this.#random, this.#queuedBytes + 1) : 0)
    this.#last = 'reset'
    this.#ended = false
    this.deliver()
  }

  /** Schedules a delivery if there is data and the reader accepts it. */
  deliver(): void {
    if (this.#delivery !== undefined || this.#stalled || this.#broken || this.#reader === undefined) return
    if (this.#queuedBytes === 0 ? this.#last === 'nothing' || this.#ended : !this.#canDeliver) return
    const delayMs = between(this.#random, 0, this.#options.delayMsMax)
    this.#delivery = this.#time.after(delayMs, () => this.#arrive())
  }

  get #canDeliver(): boolean {
    return this.#reader?.reading === true || this.#last === 'reset'
  }

  #breakFor(reader: PipeReader): void {
    this.#break()
    reader.broken('ECONNRESET')
  }

  #late(): void {
    const notify = this.#whenLate
    this.#whenLate = undefined
    if (notify !== undefined) this.#time.after(between(this.#random, 0, this.#options.delayMsMax), notify)
  }

  #arrive(): void {
    this.#delivery = undefined
    const reader = this.#reader
    if (reader === undefined || this.#broken) return
    // A reset does not wait for earlier data to be read.
    if (this.#queuedBytes === 0 || !reader.reading) {
      if (this.#last === 'reset') this.#breakFor(reader)
      else if (this.#queuedBytes === 0) {
        this.#ended = true
        reader.peerEnded()
      }
      return
    }
    this.#deliverChunk(this.#pieceBytes())
    this.deliver()
  }

  #pieceBytes(): number {
    const { splitting } = this.#options
    if (!chance(this.#random, splitting)) return this.#queuedBytes
    const most = chance(this.#random, 0.5) ? TINY_BYTES_MAX : this.#queuedBytes
    return 1 + below(this.#random, Math.min(most, this.#queuedBytes))
  }

  #deliverChunk(bytes: number): void {
    const chunk = this.#shift(Math.min(bytes, READ_BYTES_MAX))
    this.#watcher?.arrived(chunk)
    this.#reader!.data(chunk)
    const held = this.#held.length
    this.#take()
    if (held > 0 && this.#held.length === 0) later(this.#taken)
    this.#endIfTaken()
  }

  #take(): void {
    const space = Math.max(0, this.#options.capacityBytes - this.#queuedBytes)
    if (space === 0 || this.#held.length === 0) return
    const piece = this.#held.slice(0, space)
    this.#held = this.#held.subarray(piece.length)
    this.#queue.push(piece)
    this.#queuedBytes += piece.length
  }

  #endIfTaken(): void {
    const done = this.#onEnd
    if (done === undefined || this.#held.length > 0) return
    this.#onEnd = undefined
    if (this.#last === 'nothing') this.#last = 'end'
    later(done)
  }

  #shift(bytes: number): Uint8Array {
    const chunk = new Uint8Array(Math.min(bytes, this.#queuedBytes))
    for (let at = 0; at < chunk.length; ) {
      const front = this.#queue[0]!
      const piece = front.subarray(0, chunk.length - at)
      chunk.set(piece, at)
      at += piece.length
      if (piece.length === front.length) this.#queue.shift()
      else this.#queue[0] = front.subarray(piece.length)
    }
    this.#queuedBytes -= chunk.length
    return chunk
  }

  #truncate(bytes: number): void {
    const kept = this.#shift(bytes)
    this.#queue.length = 0
    this.#queuedBytes = 0
    if (kept.length === 0) return
    this.#queue.push(kept)
    this.#queuedBytes = kept.length
  }

  #break(): void {
    this.#broken = true
    this.#queue.length = 0
    this.#queuedBytes = 0
    this.#held = NOTHING
    this.#delivery?.cancel()
    this.#delivery = undefined
  }
}

const NOTHING: Uint8Array = new Uint8Array(0)
