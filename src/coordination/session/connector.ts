import {
  type Address,
  type Connection,
  dial,
  nodeClock,
  nodeRandom,
  nodeUnrefTimers,
  type Protocol,
  reconnectDelayMs,
  ServerSelector,
} from '../../platform/host/index.ts'
import { frameBytes } from '../../protocols/zookeeper/index.ts'
import type { ResolvedClientOptions } from '../options.ts'
import type { CoordinationUrl } from '../url.ts'

/** Servers limit requests but not replies: a long list of children may exceed the packet limit. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024
/** Longest time for a server to accept a connection and answer the handshake. */
export const ATTEMPT_TIMEOUT_MS_MAX = 5_000
/** Longest backoff between connection attempts. A shorter one would flood a restarting server. */
const RECONNECT_DELAY_MS_MAX = 1_000

const protocol: Protocol = {
  name: 'zookeeper client',
  frameLength: (bytes, start, end) => frameBytes(bytes, start, end, REPLY_BYTES_MAX) ?? 0,
}

/** The outcome of `Connector.dial`. No callback is called after `cancel`. */
export interface DialListener {
  /** `startedMs` precedes everything that was sent on the connection. */
  opened(connection: Connection, startedMs: number): void
  /** Called for each server that fails. */
  attemptFailed(error: unknown): void
  failed(): void
}

/** Opens the connections of a session, one at a time. */
export class Connector {
  readonly #servers: ServerSelector<Address>
  readonly #hostCount: number
  readonly #options: ResolvedClientOptions
  #selection: AbortController | undefined

  constructor({ hosts }: CoordinationUrl, options: ResolvedClientOptions) {
    this.#servers = new ServerSelector(hosts, nodeUnrefTimers, nodeRandom)
    this.#hostCount = hosts.length
    this.#options = options
  }

  /** Backoff after `failures` consecutive failures, in ms. */
  delayMs(failures: number): number {
    return reconnectDelayMs(failures, this.#hostCount, RECONNECT_DELAY_MS_MAX, nodeRandom)
  }

  /** Selects the first server that answers `greeting`, or without one, that accepts a connection. */
  dial(greeting: Uint8Array | undefined, listener: DialListener): void {
    const selection = new AbortController()
    this.#selection = selection
    const options = {
      connectTimeoutMs: ATTEMPT_TIMEOUT_MS_MAX,
      ...(greeting && { greeting }),
      ...(this.#options.tls && { tls: this.#options.tls }),
      connection: { maxFrameBytes: REPLY_BYTES_MAX, idleTimeoutMs: 0 },
    }

    this.#servers
      .select({
        signal: selection.signal,
        attempt: async (host, attempt) => {
          const startedMs = nodeClock.monotonicMs()
          return { startedMs, connection: await dial(host, protocol, { ...options, ...attempt }) }
        },
        close: ({ connection }) => connection.destroy(),
        failed: (error) => listener.attemptFailed(error),
      })
      .then(
        ({ connection, startedMs }) => {
          if (this.#ends(selection)) listener.opened(connection, startedMs)
          else connection.destroy()
        },
        () => {
          if (this.#ends(selection)) listener.failed()
        },
      )
  }

  /** Returns false if no selection was in progress. */
  cancel(): boolean {
    const selection = this.#selection
    this.#selection = undefined
    selection?.abort()
    return selection !== undefined
  }

  /** Ends the selection. Returns false if it was cancelled or superseded. */
  #ends(selection: AbortController): boolean {
    if (this.#selection !== selection) return false
    this.#selection = undefined
    return true
  }
}
