import type { FenbuError, Timer } from '../../base/index.ts'
import { copyOf } from '../../bytes/index.ts'
import { type Connection, type ConnectionHandler, nodeTimers, nodeUnrefTimers } from '../../host/index.ts'
import { CONSISTENCIES, kvError, type MapFrame, readMapFrame, writeMapFrame } from '../core/index.ts'
import { mapProtocol } from '../protocol.ts'

/** A request without its id. */
export type MapRequest = MapFrame extends infer Frame
  ? Frame extends { readonly type: 'get' | 'put' | 'delete' }
    ? Omit<Frame, 'id'>
    : never
  : never

interface Waiting {
  readonly resolve: (answer: MapFrame) => void
  readonly reject: (error: FenbuError) => void
  readonly timer: Timer
}

/** Heartbeat interval while requests are pending. */
const HEARTBEAT_MS = 250
/**
 * Time without a response after which the server is abandoned. A smaller value makes a busy server lose its clients.
 */
const IDLE_TIMEOUT_MS = 1_500
/** A local read, which any live server answers at once, with or without a leader. */
const HEARTBEAT: MapFrame = {
  type: 'get',
  id: 0,
  seen: 0,
  consistency: CONSISTENCIES.indexOf('local'),
  key: 'sign of life',
}

/** One connection to a server. Responses are matched to requests by id and may arrive in any order. */
export class MapConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #isReplaceable: boolean
  readonly #waiting = new Map<number, Waiting>()
  #next = 1
  #framesReceived = 0
  #isDraining = false
  #isWatched = false

  /** `isReplaceable` means that other servers exist, so an unresponsive one is abandoned. */
  constructor(connection: Connection, isReplaceable: boolean) {
    this.#connection = connection
    this.#isReplaceable = isReplaceable
    connection.writer.bytes(mapProtocol.preface)
    connection.start(this)
    connection.established(0)
  }

  /** True while it accepts requests. */
  get isOpen(): boolean {
    return !this.#connection.closed && !this.#isDraining
  }

  /** Rejects with `KV_TIMEOUT`, or with `KV_UNKNOWN` if the connection breaks before the response. */
  ask(request: MapRequest, limitMs: number): Promise<MapFrame> {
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
      writeMapFrame(this.#connection.writer, { ...request, id } as MapFrame)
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
    const frame = readMapFrame(bytes, start, end)
    const waiting = this.#waiting.get(frame.id)
    this.#waiting.delete(frame.id)
    this.#framesReceived++
    waiting?.timer.cancel()
    // The value is copied because it shares the connection's read buffer.
    waiting?.resolve(frame.type === 'value' ? { ...frame, value: copyOf(frame.value) } : frame)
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
      writeMapFrame(this.#connection.writer, HEARTBEAT)
      this.#scheduleHeartbeat()
    })
  }
}
