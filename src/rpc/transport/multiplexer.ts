import { FenbuError, type Timer, type Timers } from '../../platform/base/index.ts'
import type { Codec } from '../../platform/bytes/codec/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import type { Connection, MemoryBudget } from '../../platform/host/index.ts'
import {
  type Agreement,
  Bodies,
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
import { Heartbeat } from './heartbeat.ts'
import { MemoryAccounting } from './memory-accounting.ts'
import type { MemoryUsage } from './memory-usage.ts'

/**
 * Limit on unsent bytes of large messages: enough to keep the peer busy, and few enough for small calls to overtake.
 */
const AHEAD_BYTES: number = 256 * 1024
/** Bytes of large messages written in one event-loop iteration. */
const TICK_BYTES: number = 128 * 1024
/** Longest time that the credit of consumed data is held back, in ms. The sender sees progress only as credit. */
const CREDIT_DELAY_MS = 1_000

/** A client buffers unread stream messages outside of their connection's window while it holds fewer bytes than this. */
export const READ_AHEAD_BYTES: number = 128 * 1024 * 1024

/** A stream that holds back the credit of messages that were read. */
export interface CreditHolder {
  flushCredit(): void
}

/** Settings and budgets shared by all connections of a client or server. */
export interface MultiplexerOptions {
  readonly maxFrameBytes: number
  /** Undefined if compression is off. */
  readonly compression: ResolvedCompressionOptions | undefined
  /** Budget for incomplete and unread incoming messages. */
  readonly incoming: MemoryBudget
  /** Budget for unsent messages. Undefined on the client, whose callers hold those bytes anyway. */
  readonly outgoing: MemoryBudget | undefined
  /** Time that this side may receive without writing, in ms. */
  readonly heartbeatMs: number
  /** Timers that do not keep the process alive. */
  readonly unrefTimers: Timers
}

/**
 * Interleaves the large messages and streams of one established connection, on the client or the server. It handles
 * fragmentation, connection-level flow control, compression and memory accounting.
 */
export class Multiplexer {
  readonly codec: Codec
  /** Largest message that this side accepts. */
  readonly maxMessageBytes: number
  /** Largest message that the peer accepts. */
  readonly peerMaxMessageBytes: number
  readonly features: number
  /** Incomplete requests or results from the peer. */
  readonly bodies: Bodies
  readonly #connection: Connection
  readonly #queue: SendQueue
  readonly #received: ReceiveWindow
  readonly #emptied: () => void
  readonly #compression: Compression | undefined
  /** Bodies that the thread pool is compressing, by call id. */
  readonly #packing = new Map<number, Uint8Array>()
  readonly #scratch = new ByteWriter(0)
  readonly #memory: MemoryAccounting
  readonly #heartbeat: Heartbeat
  readonly #unrefTimers: Timers
  readonly #creditHolders = new Set<CreditHolder>()
  #creditTimer: Timer | undefined
  #nextTick: NodeJS.Immediate | undefined

  /** `emptied` is called when the send queue becomes empty. */
  constructor(
    connection: Connection,
    codec: Codec,
    agreement: Agreement,
    { maxFrameBytes, compression, incoming, outgoing, heartbeatMs, unrefTimers }: MultiplexerOptions,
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
    this.#heartbeat = new Heartbeat(connection, heartbeatMs)
    this.#unrefTimers = unrefTimers
    if (compression !== undefined && (this.features & FEATURE_BITS.compression) !== 0)
      this.#compression = new Compression(compression)
  }

  /** True if both sides support streams. */
  get streams(): boolean {
    return (this.features & FEATURE_BITS.streams) !== 0
  }

  /** True if nothing waits to be written. */
  get idle(): boolean {
    return this.#queue.empty && this.#packing.size === 0
  }

  /** Current memory usage. */
  get load(): MemoryUsage {
    return this.#memory.load
  }

  /** Bytes that wait for writing, compression or credit. */
  get queuedBytes(): number {
    return this.#memory.queuedBytes
  }

  /** Adjusts the bytes of stream messages that wait for credit. */
  waits(byBytes: number): void {
    this.#memory.waits(byBytes)
  }

  /** Called after each batch of incoming frames. */
  batchEnd(): void {
    this.#memory.received()
    this.kick()
    this.#heartbeat.received()
  }

  /** Called when the connection has closed. */
  close(): void {
    clearImmediate(this.#nextTick)
    this.#creditTimer?.cancel()
    this.#memory.close()
  }

  /** Called when a fragmented body is complete. */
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
        `a stream message has ${this.#scratch.length} bytes, but its receiver accepts at most ${this.peerMaxMessageBytes}`,
        { outcome: 'executed' },
      )
    return this.#scratch.copyAndReset()
  }

  send(message: OutgoingMessage): void {
    this.#queue.add(message)
    this.kick()
    this.#memory.sends(0)
  }

  /** True if a body of this size should be compressed. */
  compresses(bytes: number): boolean {
    return this.#compression?.takes(bytes) === true
  }

  /** Compresses a body of at most one fragment. Returns undefined if it is to be sent uncompressed. */
  packNow(body: Uint8Array): Uint8Array | undefined {
    return this.#compression?.packNow(body)
  }

  /** Passes the wire form of a message to `take`: synchronously, or for a large one later if it is still `wanted`. */
  pack(message: Uint8Array, wanted: () => boolean, take: OnPacked): void {
    if (this.#compression === undefined) take(message, false)
    else this.#compression.pack(message, () => wanted() && !this.#connection.closed, take)
  }

  /** Sends arguments or a result in fragments. `drop` cancels it, also during compression. */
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
   * Decompresses a body of at most `maxMessageBytes`: synchronously, or for a large one later if it is still `wanted`.
   * `fail` receives the error for a bomb or a malformed body.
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

  /** Discards the unsent and incomplete messages of a call. */
  drop(callId: number): void {
    if (this.idle && this.bodies.empty) return
    if (this.#packing.size > 0) this.#packed(callId)
    if (!this.#queue.empty) this.#queue.drop(callId)
    if (!this.bodies.empty) this.bodies.drop(callId)
    this.#memory.dropped()
    this.#memory.sends(0)
  }

  /** Handles CREDIT for the connection. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(bytes: number): void {
    this.#queue.grant(bytes)
    this.kick()
  }

  /** Charges a DATA frame to the connection window. Throws `RPC_PROTOCOL_VIOLATION`. */
  charge(cost: number): void {
    this.#received.charge(cost)
  }

  /** Returns the connection credit of consumed or discarded data. */
  release(cost: number): void {
    const due = this.#received.release(cost)
    this.#memory.consumed()
    if (due > 0) this.credit(0, due)
    else if (cost > 0) this.#flushCreditLater()
  }

  /**
   * Returns the connection credit of an unread message, so that it does not delay other streams. False if too much is
   * buffered already. `releaseReadAhead` follows when the message is read or discarded.
   */
  readAhead(cost: number): boolean {
    if (this.#memory.incomingBytesOfAll >= READ_AHEAD_BYTES) return false
    this.#memory.readsAhead(cost)
    this.release(cost)
    return true
  }

  releaseReadAhead(cost: number): void {
    this.#memory.readsAhead(-cost)
    this.#memory.consumed()
  }

  /** Calls `flushCredit` of a stream once, within `CREDIT_DELAY_MS`. */
  addCreditHolder(holder: CreditHolder): void {
    this.#creditHolders.add(holder)
    this.#flushCreditLater()
  }

  removeCreditHolder(holder: CreditHolder): void {
    this.#creditHolders.delete(holder)
  }

  /** Gives credit to a stream, or to the connection (0). */
  credit(callId: number, bytes: number): void {
    encodeFrame(this.#connection.writer, 'CREDIT', callId, 0, { bytes })
  }

  /** Writes queued fragments. Called when a message is added, the socket drains, or a batch of frames ends. */
  kick(): void {
    if (this.#queue.empty || this.#nextTick !== undefined || this.#connection.closed) return
    if (this.#connection.unsentBytes >= AHEAD_BYTES) this.#connection.flush()
    // The `writable` event resumes writing.
    if (this.#connection.unsentBytes >= AHEAD_BYTES) return
    const writtenBytes = this.#write()
    if (writtenBytes >= TICK_BYTES && !this.#queue.empty) this.#nextTick = setImmediate(this.#onTick)
    this.#memory.sends(writtenBytes)
    if (this.#queue.empty) this.#emptied()
  }

  #flushCreditLater(): void {
    if (this.#creditTimer === undefined && !this.#connection.closed)
      this.#creditTimer = this.#unrefTimers.after(CREDIT_DELAY_MS, this.#flushCredit)
  }

  readonly #flushCredit = (): void => {
    this.#creditTimer = undefined
    for (const holder of this.#creditHolders) holder.flushCredit()
    this.#creditHolders.clear()
    const due = this.#received.flush()
    if (due > 0) this.credit(0, due)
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

  /** Writes fragments up to `TICK_BYTES` and returns the bytes written. */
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
