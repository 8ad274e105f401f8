import { mapProtocol } from '../../kv/protocol.ts'
import { type FenbuError, isFenbuError } from '../../platform/base/index.ts'
import type { Connection, ConnectionHandler, Service } from '../../platform/host/index.ts'
import {
  CONSISTENCIES,
  KEY_BYTES_MAX,
  kvError,
  type MapFrame,
  type MapFrameOf,
  readMapFrame,
  writeMapFrame,
} from '../../protocols/data-sets/index.ts'
import type { ReplicatedMap } from './replicated-map.ts'

/** Unanswered requests of one connection at which the server stops reading from it. */
const REQUESTS_MAX = 4096
/** Unsent bytes above which the connection is flushed before the next response, to detect backpressure. */
const FLUSH_BYTES = 64 * 1024
const NOT_JOINED = 'this server has not joined its cluster yet'

/**
 * The map's protocol for a listener, which may serve other protocols on the same port. While `map` returns undefined,
 * requests fail.
 */
export function mapService(map: () => ReplicatedMap | undefined): Service {
  return {
    protocol: mapProtocol,
    recognises: mapProtocol.recognises,
    accept: (connection) => new ClientConnection(connection, map),
  }
}

/** The server side of one client connection. Each request is answered once, as soon as its result is known. */
class ClientConnection implements ConnectionHandler {
  readonly #connection: Connection
  readonly #map: () => ReplicatedMap | undefined
  #isGreeted = false
  #waiting = 0
  #isDraining = false
  /** Read responses that are held back by backpressure. */
  readonly #held: MapFrameOf<'value'>[] = []

  constructor(connection: Connection, map: () => ReplicatedMap | undefined) {
    this.#connection = connection
    this.#map = map
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (!this.#isGreeted) {
      if (!mapProtocol.isPreface(bytes, start, end))
        throw kvError(
          'KV_PROTOCOL_VIOLATION',
          'a connection to the map must begin with the preface FNBKVMP, version 1',
        )
      this.#isGreeted = true
      this.#connection.authenticated()
      return
    }
    const frame = readMapFrame(bytes, start, end)
    this.#connection.established()
    const map = this.#map()
    if (++this.#waiting === REQUESTS_MAX) this.#connection.pause()
    if (map === undefined) this.#fail(frame.id, kvError('KV_UNAVAILABLE', NOT_JOINED))
    else if (frame.type === 'get') void this.#get(map, frame)
    else if (frame.type === 'put' || frame.type === 'delete') this.#change(map, frame)
    else throw kvError('KV_PROTOCOL_VIOLATION', `a client must not send a "${frame.type}" frame`)
  }

  /** Closes the connection once the pending requests are answered. */
  drain(): void {
    this.#isDraining = true
    if (this.#waiting === 0) this.#connection.end()
  }

  /** Called when the backpressure has ended. */
  writable(): void {
    while (this.#held.length > 0 && this.#canWrite()) this.#answer(this.#held.shift()!)
  }

  closed(): void {
    this.#held.length = 0
  }

  /** A small request can fetch a large value, and thousands may complete at once, so responses respect backpressure. */
  async #get(map: ReplicatedMap, { id, key, consistency, seen }: MapFrameOf<'get'>): Promise<void> {
    try {
      const { entry, applied } = await map.get(key, CONSISTENCIES[consistency] ?? 'linearizable', seen)
      const { version = 0, value = NOTHING } = entry ?? {}
      this.#held.push({ type: 'value', id, applied, version, value })
      this.writable()
    } catch (error) {
      this.#fail(id, error)
    }
  }

  #canWrite(): boolean {
    if (this.#connection.unsentBytes > FLUSH_BYTES) this.#connection.flush()
    return !this.#connection.choked
  }

  #change(map: ReplicatedMap, frame: MapFrameOf<'put'> | MapFrameOf<'delete'>): void {
    const { id, key } = frame
    const keyBytes = Buffer.byteLength(key)
    if (keyBytes === 0 || keyBytes > KEY_BYTES_MAX) {
      this.#fail(id, kvError('KV_KEY_INVALID', `a key of ${keyBytes} bytes; allowed: 1 to ${KEY_BYTES_MAX}`))
      return
    }
    map.change(frame, {
      changed: ({ done, version }) =>
        this.#answer({ type: 'changed', id, applied: map.appliedIndex, done: done ? 1 : 0, version }),
      failed: (error) => this.#fail(id, error),
    })
  }

  #fail(id: number, cause: unknown): void {
    const error: FenbuError = isFenbuError(cause) ? cause : kvError('KV_UNKNOWN', String(cause), { cause })
    const { code, outcome, message } = error
    this.#answer({ type: 'failed', id, code, outcome, message })
  }

  #answer(frame: MapFrame): void {
    if (this.#waiting-- === REQUESTS_MAX) this.#connection.resume()
    if (!this.#connection.closed) writeMapFrame(this.#connection.writer, frame)
    if (this.#isDraining && this.#waiting === 0) this.#connection.end()
  }
}

const NOTHING: Uint8Array = new Uint8Array(0)
