import { type Connection, dial, HostRotation, nodeRandom, type Protocol } from '../../../host/index.ts'
import { frameBytes } from '../../core/index.ts'
import type { ResolvedClientOptions } from '../options.ts'
import type { CoordinationUrl } from '../url.ts'

/** Servers limit requests but not replies: a long list of children may exceed the packet limit. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024
/** Longest time for one host to respond before the next is tried. */
export const ATTEMPT_TIMEOUT_MS_MAX = 5_000

const protocol: Protocol = {
  name: 'zookeeper client',
  frameLength: (bytes, start, end) => frameBytes(bytes, start, end, REPLY_BYTES_MAX) ?? 0,
}

/** Connects to the hosts in rotation, one attempt at a time. */
export class Connector {
  readonly #hosts: HostRotation
  readonly #options: ResolvedClientOptions
  #attempt: AbortController | undefined

  constructor(url: CoordinationUrl, options: ResolvedClientOptions) {
    this.#hosts = new HostRotation(url.hosts, nodeRandom, options.reconnectDelayMsMax)
    this.#options = options
  }

  /** Backoff after `failures` consecutive failures, in ms. */
  delayMs(failures: number): number {
    return this.#hosts.delayMs(failures)
  }

  /** Starts an attempt. Neither callback is called if it is cancelled. */
  dial(opened: (connection: Connection) => void, failed: (error: unknown) => void): void {
    const attempt = new AbortController()
    this.#attempt = attempt
    dial(this.#hosts.next(), protocol, {
      signal: attempt.signal,
      connectTimeoutMs: ATTEMPT_TIMEOUT_MS_MAX,
      ...(this.#options.tls && { tls: this.#options.tls }),
      connection: { maxFrameBytes: REPLY_BYTES_MAX, idleTimeoutMs: 0 },
    }).then(
      (connection) => {
        if (this.#ends(attempt)) opened(connection)
        else connection.destroy()
      },
      (error: unknown) => {
        if (this.#ends(attempt)) failed(error)
      },
    )
  }

  cancel(reason: string): void {
    this.#attempt?.abort(new Error(reason))
    this.#attempt = undefined
  }

  /** Ends the attempt. Returns false if it was cancelled or superseded. */
  #ends(attempt: AbortController): boolean {
    if (this.#attempt !== attempt) return false
    this.#attempt = undefined
    return true
  }
}
