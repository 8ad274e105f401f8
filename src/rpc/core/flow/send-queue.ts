import type { ByteWriter } from '../../../platform/bytes/index.ts'
import { beginFrame, endFrame } from '../wire/frame-codec.ts'
import { FRAMES } from '../wire/frames.ts'
import { FRAGMENT_BYTES, FRAME_COST_BYTES, messageCost } from './flow.ts'
import { SendWindow } from './send-window.ts'

/** An outgoing message: the body of a request or result (`MORE`), or a stream message (`DATA`). */
export interface OutgoingMessage {
  readonly callId: number
  readonly type: 'DATA' | 'MORE'
  readonly bytes: Uint8Array
  /** Default false. */
  readonly compressed?: boolean
  /** Called when its last frame has been written. */
  sent(): void
}

interface Sending extends OutgoingMessage {
  at: number
}

/**
 * Splits the outgoing messages of one connection into fragments and writes them round-robin by call, so that a large
 * message does not block others. Messages start in arrival order, and only when all of a message fits the receiver's
 * window, so every started message can complete. Each call has at most one message in the queue.
 */
export class SendQueue {
  /** Window for request and result bodies. The last fragment of a body releases its share. */
  readonly #bodies: SendWindow
  /** Connection window for stream messages. The receiver replenishes it. */
  readonly #credit: SendWindow
  readonly #waiting = { DATA: new Map<number, OutgoingMessage>(), MORE: new Map<number, OutgoingMessage>() }
  readonly #sending = new Map<number, Sending>()
  #bytes = 0

  constructor(windowBytes: number) {
    this.#bodies = new SendWindow(windowBytes)
    this.#credit = new SendWindow(windowBytes)
  }

  get empty(): boolean {
    return this.#sending.size + this.#waiting.DATA.size + this.#waiting.MORE.size === 0
  }

  /** Bytes not yet written. */
  get bytes(): number {
    return this.#bytes
  }

  /** Remaining connection credit. */
  get credit(): number {
    return this.#credit.available
  }

  add(message: OutgoingMessage): void {
    this.#waiting[message.type].set(message.callId, message)
    this.#bytes += message.bytes.length
  }

  /** Handles CREDIT for the connection. Throws `RPC_PROTOCOL_VIOLATION`. */
  grant(bytes: number): void {
    this.#credit.grant(bytes)
  }

  /** Writes one fragment. Returns false if none may be sent. */
  writeNext(writer: ByteWriter): boolean {
    this.#begin('MORE', this.#bodies)
    this.#begin('DATA', this.#credit)
    for (const [callId, sending] of this.#sending) {
      this.#sending.delete(callId)
      this.#write(writer, sending)
      return true
    }
    return false
  }

  /** Discards the message of a call and releases its unused credit. */
  drop(callId: number): void {
    for (const waiting of [this.#waiting.DATA, this.#waiting.MORE]) {
      const message = waiting.get(callId)
      if (message !== undefined) this.#bytes -= message.bytes.length
      waiting.delete(callId)
    }
    const sending = this.#sending.get(callId)
    if (sending === undefined) return
    this.#sending.delete(callId)
    this.#bytes -= sending.bytes.length - sending.at
    if (sending.type === 'MORE') this.#bodies.grant(sending.bytes.length)
    else this.#credit.grant(messageCost(sending.bytes.length) - costSoFar(sending))
  }

  #begin(type: OutgoingMessage['type'], window: SendWindow): void {
    for (const [callId, message] of this.#waiting[type]) {
      const cost = type === 'MORE' ? message.bytes.length : messageCost(message.bytes.length)
      if (cost > window.available) return
      window.spend(cost)
      this.#waiting[type].delete(callId)
      this.#sending.set(callId, { ...message, sent: () => message.sent(), at: 0 })
    }
  }

  #write(writer: ByteWriter, sending: Sending): void {
    const { callId, type, bytes, compressed, at } = sending
    const end = Math.min(at + FRAGMENT_BYTES, bytes.length)
    const last = end === bytes.length
    const { fragment, compressed: packed } = FRAMES[type].flags
    const flags = (last ? 0 : fragment) | (compressed ? packed : 0)
    const start = beginFrame(writer, FRAMES[type].type, flags, callId)
    writer.bytes(bytes.subarray(at, end))
    endFrame(writer, start)
    sending.at = end
    this.#bytes -= end - at
    if (!last) {
      this.#sending.set(callId, sending)
      return
    }
    if (type === 'MORE') this.#bodies.grant(bytes.length)
    sending.sent()
  }
}

function costSoFar({ at }: Sending): number {
  return at + (FRAME_COST_BYTES * at) / FRAGMENT_BYTES
}
