import type { FenbuError, Outcome, Timer } from '../../platform/base/index.ts'
import type { ByteWriter } from '../../platform/bytes/index.ts'
import {
  type Connection,
  type ConnectionHandler,
  nodeClock,
  nodeTimers,
  nodeUnrefTimers,
  type PrefacedProtocol,
} from '../../platform/host/index.ts'
import { KV_ERRORS, type KvErrorCode, kvError } from '../../protocols/data-sets/index.ts'

/** A request without its id. */
export type Unnumbered<Frame> = Frame extends unknown ? Omit<Frame, 'id'> : never

/** The framing of the map's protocol or of the data sets' protocol. */
export interface RequestProtocol<Frame> {
  readonly framing: PrefacedProtocol
  /** A request with id 0, which any live server answers at once, with or without a leader. */
  readonly heartbeat: Frame
  write(writer: ByteWriter, frame: Frame): void
  /** Returns a frame that shares no memory with the connection's read buffer. */
  read(bytes: Uint8Array, start: number, end: number): Frame
  /** Receives the frames with id 0, which no request waits for. */
  unasked?(frame: Frame): void
  /** True for a frame with id 0 that answers all waiting requests, and after which the server reads no more. */
  answersAll?(frame: Frame): boolean
  /** The error that an answer carries, if any. */
  failureOf(answer: Frame): FenbuError | undefined
}

interface Waiting<Frame> {
  readonly resolve: (answer: Frame) => void
  readonly reject: (error: FenbuError) => void
  readonly timer: Timer
  readonly isWrite: boolean
}

/** Interval of the checks while requests are pending, in ms. A check that finds no new input sends a heartbeat. */
const CHECK_MS = 250
/** Shortest time without input after which a server is left, in ms. A smaller value makes a busy server lose its clients. */
const SILENCE_MS_MIN = 1_500
/** On a slow link that time is this many round trips. */
const SILENCE_ROUND_TRIPS = 3

/**
 * One connection to a server. Responses are matched to requests by id and may arrive in any order. It stops accepting
 * requests when the server is silent or a request times out, because a new connection may reach another server.
 */
export class RequestConnection<Frame extends { readonly id: number }> implements ConnectionHandler {
  readonly #protocol: RequestProtocol<Frame>
  readonly #connection: Connection
  readonly #abandonsWrites: boolean
  readonly #waiting = new Map<number, Waiting<Frame>>()
  #next = 1
  #isDraining = false
  #isWatched = false
  /** Unlimited until the greeting is answered. */
  #silenceMsMax = Number.POSITIVE_INFINITY

  /**
   * With `abandonsWrites`, the writes that a silent server has not answered fail at once. Otherwise they wait until their
   * timeout, because it may be the only server and merely slow, and a write cannot be retried.
   */
  constructor(protocol: RequestProtocol<Frame>, connection: Connection, abandonsWrites: boolean) {
    this.#protocol = protocol
    this.#connection = connection
    this.#abandonsWrites = abandonsWrites
    connection.writer.bytes(protocol.framing.preface)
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

  /** Sends the first request, which also measures the round trip. */
  async greet(request: Unnumbered<Frame>, limitMs: number): Promise<Frame> {
    const sentMs = nodeClock.monotonicMs()
    const answer = await this.ask(request, limitMs, false)
    this.#silenceMsMax = Math.max(SILENCE_MS_MIN, SILENCE_ROUND_TRIPS * (nodeClock.monotonicMs() - sentMs))
    return answer
  }

  /** Rejects with `KV_TIMEOUT`, or with `KV_UNKNOWN` if the connection breaks or the server is silent. */
  ask(request: Unnumbered<Frame>, limitMs: number, isWrite: boolean): Promise<Frame> {
    return new Promise((resolve, reject) => {
      const id = this.#next++
      const timer = nodeTimers.after(limitMs, () => {
        this.#waiting.delete(id)
        reject(kvError('KV_TIMEOUT', `no answer within ${Math.round(limitMs)} ms`))
        // A member that is cut off from the others still answers heartbeats.
        this.drain()
      })
      this.#waiting.set(id, { resolve, reject, timer, isWrite })
      this.#protocol.write(this.#connection.writer, { ...request, id } as unknown as Frame)
      if (!this.#isWatched && this.#silenceMsMax !== Number.POSITIVE_INFINITY) this.#watch(0)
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
    if (frame.id !== 0) this.#answer(frame.id, frame)
    else if (this.#protocol.answersAll?.(frame)) {
      this.#isDraining = true
      for (const id of this.#waiting.keys()) this.#answer(id, frame)
    } else this.#protocol.unasked?.(frame)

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

  #answer(id: number, frame: Frame): void {
    const waiting = this.#waiting.get(id)
    this.#waiting.delete(id)
    waiting?.timer.cancel()
    waiting?.resolve(frame)
  }

  /**
   * Heartbeats distinguish a dead server from one that is waiting for a leader. Silence is counted in checks, so that a
   * pause of this process does not count against the server.
   */
  #watch(silentMs: number): void {
    const { statistics } = this.#connection
    const receivedBefore = statistics.bytesReceived
    this.#isWatched = true
    nodeUnrefTimers.after(CHECK_MS, () => {
      if (this.#waiting.size === 0) this.#isWatched = false
      // A choked connection does not read.
      else if (statistics.bytesReceived !== receivedBefore || this.#connection.choked) this.#watch(0)
      else if (silentMs >= this.#silenceMsMax) this.#leave()
      else {
        this.#protocol.write(this.#connection.writer, this.#protocol.heartbeat)
        this.#watch(silentMs + CHECK_MS)
      }
    })
  }

  /** Fails the pending reads, which the caller retries on a new connection. */
  #leave(): void {
    const problem = `${this.#connection.remoteAddress} sent nothing for ${Math.round(this.#silenceMsMax)} ms`
    for (const [id, { reject, timer, isWrite }] of this.#waiting) {
      if (isWrite && !this.#abandonsWrites) continue
      this.#waiting.delete(id)
      timer.cancel()
      reject(kvError('KV_UNKNOWN', problem))
    }
    // Unsent requests must not reach the server later.
    if (this.#waiting.size === 0) this.#connection.destroy()
    else this.drain()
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
