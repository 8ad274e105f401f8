import { type Connection, dial, HostRotation, nodeRandom, type Protocol } from '../../../host/index.ts'
import { frameBytes } from '../../core/index.ts'
import type { ResolvedClientOptions } from '../options.ts'
import type { CoordinationUrl } from '../url.ts'

/** Servers bound what they take, not what they send: a list of many children may be longer than a packet. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024
/** Longest time for one host to answer before the next is tried. */
export const ATTEMPT_TIMEOUT_MS_MAX = 5_000

const protocol: Protocol = {
  name: 'zookeeper client',
  frameLength: (bytes, start, end) => frameBytes(bytes, start, end, REPLY_BYTES_MAX) ?? 0,
}

/** Opens connections to one host after the other, one attempt at a time. */
export class Connector {
  readonly #hosts: HostRotation
  readonly #options: ResolvedClientOptions
  #attempt: AbortController | undefined

  constructor(url: CoordinationUrl, options: ResolvedClientOptions) {
    this.#hosts = new HostRotation(url.hosts, nodeRandom, options.reconnectDelayMsMax)
    this.#options = options
  }

  /** The pause before the next attempt after `failures` failed ones in a row, ms. */
  delayMs(failures: number): number {
    return this.#hosts.delayMs(failures)
  }

  /** Tells how the attempt ended, unless it is given up before. */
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

  /** Whether the attempt that ended is the present one. */
  #ends(attempt: AbortController): boolean {
    if (this.#attempt !== attempt) return false
    this.#attempt = undefined
    return true
  }
}
