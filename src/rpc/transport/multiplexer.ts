import { FenbuError } from '../../base/index.ts'
import { ByteWriter } from '../../bytes/index.ts'
import type { Connection, MemoryBudget } from '../../host/index.ts'
import {
  type Agreement,
  Bodies,
  type Codec,
  type CompressedBody,
  connectionWindowBytes,
  decodeCompressed,
  encodeFrame,
  FEATURE_BITS,
  type OutgoingMessage,
  ReceiveWindow,
  rpcError,
  SendQueue,
} from '../core/index.ts'
import { Compression, type OnFailure, type OnPacked, type OnUnpacked } from './compression.ts'
import type { ResolvedCompressionOptions } from './compression-options.ts'
import { MemoryAccounting } from './memory-accounting.ts'
import type { MemoryUsage } from './memory-usage.ts'

/** Bytes that long messages may have unsent: enough to keep the peer busy, little enough for others to overtake. */
const AHEAD_BYTES: number = 256 * 1024
/** Bytes of long messages that leave in one turn of the event loop. */
const TICK_BYTES: number = 128 * 1024

/** Bounds and forms of messages, which all connections of one side share. */
export interface MultiplexerOptions {
  readonly maxFrameBytes: number
  /** Undefined: nothing is compressed. */
  readonly compression: ResolvedCompressionOptions | undefined
  /** Of what came: parts of messages that are not whole, and messages that nobody has read. */
  readonly incoming: MemoryBudget
  /** Of what the peer has not taken. Undefined on the side whose callers hold those bytes anyway. */
  readonly outgoing: MemoryBudget | undefined
}

/** What both ends of a connection do with long messages and streams once they have shaken hands. */
export class Multiplexer {
  readonly codec: Codec
  /** Longest message that this side takes. */
  readonly maxMessageBytes: number
  /** Longest message that the peer takes. */
  readonly peerMaxMessageBytes: number
  readonly features: number
  /** Requests or results of the peer that are not whole. */
  readonly bodies: Bodies
  readonly #connection: Connection
  readonly #queue: SendQueue
  readonly #received: ReceiveWindow
  readonly #emptied: () => void
  readonly #compression: Compression | undefined
  /** Bodies of calls that the thread pool compresses. */
  readonly #packing = new Map<number, Uint8Array>()
  readonly #scratch = new ByteWriter(0)
  readonly #memory: MemoryAccounting
  #nextTick: NodeJS.Immediate | undefined

  /** `emptied`: all that waited has been written. */
  constructor(
    connection: Connection,
    codec: Codec,
    agreement: Agreement,
    { maxFrameBytes, compression, incoming, outgoing }: MultiplexerOptions,
    emptied: () => void,
  ) {
    this.#connection = connection
    this.codec = codec
    this.features = agreement.features
    this.maxMessageBytes = maxFrameBytes
    this.peerMaxMessageBytes = agreement.peerMaxFrameBytes
    const windowBytes = connectionWindowBytes(maxFrameBytes)
    this.bodies = new Bodies(maxFrameBytes, windowBytes)
    this.#received = new ReceiveWindow(windowBytes)
    this.#queue = new SendQueue(connectionWindowBytes(agreement.peerMaxFrameBytes))
    const bytes = { bodies: this.bodies, received: this.#received, queue: this.#queue }
    this.#memory = new MemoryAccounting(connection, bytes, incoming, outgoing)
    this.#emptied = emptied
    if (compression !== undefined && (this.features & FEATURE_BITS.compression) !== 0)
      this.#compression = new Compression(compression)
  }

  /** Both sides carry streams. */
  get streams(): boolean {
    return (this.features & FEATURE_BITS.streams) !== 0
  }

  /** Nothing waits to be written. */
  get idle(): boolean {
    return this.#queue.empty && this.#packing.size === 0
  }

  /** What its messages hold now. */
  get load(): MemoryUsage {
    return this.#memory.load
  }

  /** Bytes that wait to be written, to be compressed before, or for credit. */
  get queuedBytes(): number {
    return this.#memory.queuedBytes
  }

  /** A message of a stream waits for credit, so many bytes more, or no longer does. */
  waits(byBytes: number): void {
    this.#memory.waits(byBytes)
  }

  /** The frames of a turn have been handled. */
  batchEnd(): void {
    this.#memory.received()
    this.kick()
  }

  /** The connection is gone. */
  close(): void {
    clearImmediate(this.#nextTick)
    this.#memory.close()
  }

  /** A message that came in pieces is whole. */
  finished(): void {
    this.#memory.consumed()
  }

  /** Encodes a message of a stream. Throws `RPC_VALUE_UNENCODABLE`, `RPC_PAYLOAD_TOO_LARGE`. */
  encode(value: unknown): Uint8Array {
    this.#scratch.reset()
    this.codec.encode(this.#scratch, value)
    if (this.#scratch.length > this.peerMaxMessageBytes)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `a message of ${this.#scratch.length} bytes; ${this.#connection.remoteAddress} takes ${this.peerMaxMessageBytes}`,
        { outcome: 'executed' },
      )
    return this.#scratch.copyAndReset()
  }

  send(message: OutgoingMessage): void {
    this.#queue.add(message)
    this.kick()
    this.#memory.sends(0)
  }

  /** A body of so many bytes is worth the attempt. */
  compresses(bytes: number): boolean {
    return this.#compression?.takes(bytes) === true
  }

  /** A body of at most one fragment as it crosses; undefined if that is as it is. */
  packNow(body: Uint8Array): Uint8Array | undefined {
    return this.#compression?.packNow(body)
  }

  /** Hands on a message of a stream as it crosses, unless nobody wants it any more: at once, or later if it is long. */
  pack(message: Uint8Array, wanted: () => boolean, take: OnPacked): void {
    if (this.#compression === undefined) take(message, false)
    else this.#compression.pack(message, () => wanted() && !this.#connection.closed, take)
  }

  /** Sends the arguments or the value of a call in pieces; `drop` stops it, also while it is being compressed. */
  sendBody(callId: number, body: Uint8Array, sent: () => void): void {
    this.#packing.set(callId, body)
    this.#memory.packs(body.length)
    this.#memory.sends(0)
    const wanted = (): boolean => this.#packing.get(callId) === body
    this.pack(body, wanted, (bytes, compressed) => {
      this.#packed(callId)
      this.send({ callId, type: 'MORE', bytes, compressed, sent })
    })
  }

  /**
   * Inflates what came, of at most `maxMessageBytes`: hands it on at once, or later if it is long and still wanted.
   * `fail` hears of a bomb, and of what is no compressed body.
   */
  unpack(
    body: Uint8Array,
    wanted: () => boolean,
    take: OnUnpacked,
    fail: OnFailure,
    reserve?: (inflatedBytes: number) => void,
  ): void {
    let read: CompressedBody
    try {
      read = decodeCompressed(body, this.maxMessageBytes)
      reserve?.(read.inflatedBytes)
    } catch (error) {
      if (!(error instanceof FenbuError)) throw error
      fail(error, false)
      return
    }
    this.#compression!.unpack(read, wanted, take, fail)
  }

  /** What the call still has to send is no longer wanted. */
  drop(callId: number): void {
    if (this.idle && this.bodies.empty) return
    if (this.#packing.size > 0) this.#packed(callId)
    if (!this.#queue.empty) this.#queue.drop(callId)
    if (!this.bodies.empty) this.bodies.drop(callId)
    this.#memory.dropped()
    this.#memory.sends(0)
  }

  /** CREDIT of the connection came. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(bytes: number): void {
    this.#queue.grant(bytes)
    this.kick()
  }

  /** A DATA frame came, for whatever call. Throws `RPC_PROTOCOL_VIOLATION`. */
  charge(cost: number): void {
    this.#received.charge(cost)
  }

  /** What came is used up, or nobody wants it. */
  release(cost: number): void {
    const due = this.#received.release(cost)
    this.#memory.consumed()
    if (due > 0) this.credit(0, due)
  }

  /** Gives credit to a stream, or to the connection (0). */
  credit(callId: number, bytes: number): void {
    encodeFrame(this.#connection.writer, 'CREDIT', callId, 0, { bytes })
  }

  /** Writes what may be written: when something was added, when the peer read, when its frames were handled. */
  kick(): void {
    if (this.#queue.empty || this.#nextTick !== undefined || this.#connection.closed) return
    if (this.#connection.unsentBytes >= AHEAD_BYTES) this.#connection.flush()
    // What the socket holds now will be told as `writable`.
    if (this.#connection.unsentBytes >= AHEAD_BYTES) return
    const writtenBytes = this.#write()
    if (writtenBytes >= TICK_BYTES && !this.#queue.empty) this.#nextTick = setImmediate(this.#onTick)
    this.#memory.sends(writtenBytes)
    if (this.#queue.empty) this.#emptied()
  }

  #packed(callId: number): void {
    const body = this.#packing.get(callId)
    if (body === undefined) return
    this.#packing.delete(callId)
    this.#memory.packs(-body.length)
  }

  readonly #onTick = (): void => {
    this.#nextTick = undefined
    this.kick()
  }

  /** At most one turn's worth; returns how much, less if no more may be sent now. */
  #write(): number {
    let bytes = 0
    while (bytes < TICK_BYTES) {
      const before = this.#queue.bytes
      if (!this.#queue.writeNext(this.#connection.writer)) break
      bytes += Math.max(1, before - this.#queue.bytes)
    }
    return bytes
  }
}
