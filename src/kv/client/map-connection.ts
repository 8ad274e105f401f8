import type { FenbuError, Timer } from '../../base/index.ts'
import { copyOf } from '../../bytes/index.ts'
import { type Connection, type ConnectionHandler, nodeTimers, nodeUpkeep } from '../../host/index.ts'
import { CONSISTENCIES, kvError, type MapFrame, readMapFrame, writeMapFrame } from '../core/index.ts'
import { mapProtocol } from '../protocol.ts'

/** A request without its number. */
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

/** How often a server that is asked for something is asked for a sign of life too. */
const HEARTBEAT_MS = 250
/** A server that gives none for so long is given up. Smaller: one that is busy loses its clients. */
const IDLE_TIMEOUT_MS = 1_500
/** Read at once by any server that lives, whoever leads. */
const HEARTBEAT: MapFrame = {
  type: 'get',
  id: 0,
  seen: 0,
  consistency: CONSISTENCIES.indexOf('local'),
  key: 'sign of life',
}

/** One connection to a server: requests go out, answers come back in any order. */
export class MapConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #isReplaceable: boolean
  readonly #waiting = new Map<number, Waiting>()
  #next = 1
  #framesReceived = 0
  #isDraining = false
  #isWatched = false

  /** `isReplaceable`: there are other servers, so that one which hangs need not be waited for. */
  constructor(connection: Connection, isReplaceable: boolean) {
    this.#connection = connection
    this.#isReplaceable = isReplaceable
    connection.writer.bytes(mapProtocol.preface)
    connection.start(this)
    connection.established(0)
  }

  /** Whether it takes requests. */
  get isOpen(): boolean {
    return !this.#connection.closed && !this.#isDraining
  }

  /** Rejects with `KV_TIMEOUT`, or with `KV_UNKNOWN` if the connection breaks before the answer is here. */
  ask(request: MapRequest, limitMs: number): Promise<MapFrame> {
    return new Promise((resolve, reject) => {
      const id = this.#next++
      const receivedBefore = this.#framesReceived
      const timer = nodeTimers.after(limitMs, () => {
        this.#waiting.delete(id)
        reject(kvError('KV_TIMEOUT', `no answer within ${Math.round(limitMs)} ms`))
        // A connection that was silent all the while may be dead, and nothing else would tell.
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

  /** Takes no more requests, and closes when it has all answers. */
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
    // Its bytes are the connection's.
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

  /** An answer may take long, where there is no leader; a sign of life does not. */
  #watch(): void {
    this.#isWatched = true
    this.#connection.established(IDLE_TIMEOUT_MS)
    this.#scheduleHeartbeat()
  }

  #scheduleHeartbeat(): void {
    nodeUpkeep.after(HEARTBEAT_MS, () => {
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
