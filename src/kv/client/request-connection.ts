import type { FenbuError, Outcome, Timer } from '../../base/index.ts'
import type { ByteWriter } from '../../bytes/index.ts'
import { type Connection, type ConnectionHandler, nodeTimers, nodeUnrefTimers } from '../../host/index.ts'
import { KV_ERRORS, type KvErrorCode, kvError } from '../core/index.ts'

/** A request without its id. */
export type Unnumbered<Frame> = Frame extends unknown ? Omit<Frame, 'id'> : never

/** The framing of the map's protocol or of the data sets' protocol. */
export interface RequestProtocol<Frame> {
  readonly preface: Uint8Array
  /** A request with id 0, which any live server answers at once, with or without a leader. */
  readonly heartbeat: Frame
  write(writer: ByteWriter, frame: Frame): void
  /** Returns a frame that shares no memory with the connection's read buffer. */
  read(bytes: Uint8Array, start: number, end: number): Frame
  /** Receives the frames with id 0, which no request waits for. */
  unasked?(frame: Frame): void
}

interface Waiting<Frame> {
  readonly resolve: (answer: Frame) => void
  readonly reject: (error: FenbuError) => void
  readonly timer: Timer
}

/** Heartbeat interval while requests are pending. */
const HEARTBEAT_MS = 250
/**
 * Time without a response after which the server is abandoned. A smaller value makes a busy server lose its clients.
 */
const IDLE_TIMEOUT_MS = 1_500

/** One connection to a server. Responses are matched to requests by id and may arrive in any order. */
export class RequestConnection<Frame extends { readonly id: number }> implements ConnectionHandler {
  readonly #protocol: RequestProtocol<Frame>
  readonly #connection: Connection
  readonly #isReplaceable: boolean
  readonly #waiting = new Map<number, Waiting<Frame>>()
  #next = 1
  #framesReceived = 0
  #isDraining = false
  #isWatched = false

  /** `isReplaceable` means that other servers exist, so an unresponsive one is abandoned. */
  constructor(protocol: RequestProtocol<Frame>, connection: Connection, isReplaceable: boolean) {
    this.#protocol = protocol
    this.#connection = connection
    this.#isReplaceable = isReplaceable
    connection.writer.bytes(protocol.preface)
    connection.start(this)
    connection.established(0)
  }

  /** True while it accepts requests. */
  get isOpen(): boolean {
    return !this.#connection.closed && !this.#isDraining
  }

  get isClosed(): boolean {
    return this.#connection.closed
  }

  /** Rejects with `KV_TIMEOUT`, or with `KV_UNKNOWN` if the connection breaks before the response. */
  ask(request: Unnumbered<Frame>, limitMs: number): Promise<Frame> {
    return new Promise((resolve, reject) => {
      const id = this.#next++
      const receivedBefore = this.#framesReceived
      const timer = nodeTimers.after(limitMs, () => {
        this.#waiting.delete(id)
        reject(kvError('KV_TIMEOUT', `no answer within ${Math.round(limitMs)} ms`))
        // If nothing arrived during the whole call, the connection may be dead, and nothing else would detect it.
        if (this.#isDraining || this.#framesReceived === receivedBefore) this.drain()
      })
      this.#waiting.set(id, { resolve, reject, timer })
      this.#protocol.write(this.#connection.writer, { ...request, id } as unknown as Frame)
      if (this.#isReplaceable && !this.#isWatched) this.#watch()
    })
  }

  close(): void {
    this.#connection.end()
  }

  /** Stops accepting requests, and closes once all are answered. */
  drain(): void {
    this.#isDraining = true
    if (this.#waiting.size === 0) this.#connection.end()
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    const frame = this.#protocol.read(bytes, start, end)
    if (frame.id === 0) this.#protocol.unasked?.(frame)
    const waiting = this.#waiting.get(frame.id)
    this.#waiting.delete(frame.id)
    this.#framesReceived++
    waiting?.timer.cancel()
    waiting?.resolve(frame)
    if (this.#isDraining) this.drain()
  }

  closed(cause: FenbuError): void {
    this.#connection.destroy()
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const { reject, timer } of waiting) {
      timer.cancel()
      reject(kvError('KV_UNKNOWN', cause.message, { cause }))
    }
  }

  /** Starts heartbeats. They distinguish a dead server from one that is waiting for a leader. */
  #watch(): void {
    this.#isWatched = true
    this.#connection.established(IDLE_TIMEOUT_MS)
    this.#scheduleHeartbeat()
  }

  #scheduleHeartbeat(): void {
    nodeUnrefTimers.after(HEARTBEAT_MS, () => {
      if (this.#connection.closed) return
      if (this.#waiting.size === 0) {
        this.#isWatched = false
        this.#connection.established(0)
        return
      }
      this.#protocol.write(this.#connection.writer, this.#protocol.heartbeat)
      this.#scheduleHeartbeat()
    })
  }
}

/** The error that a server has sent. */
export function failureOf({
  code,
  outcome,
  message,
}: Record<'code' | 'outcome' | 'message', string>): FenbuError {
  const known: KvErrorCode = Object.hasOwn(KV_ERRORS, code) ? (code as KvErrorCode) : 'KV_UNKNOWN'
  return kvError(known, message, { outcome: outcome as Outcome })
}
