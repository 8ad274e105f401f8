import type { Clock } from '../../base/index.ts'
import type { Channel } from './channel.ts'

/** Time without input, or lateness of the heartbeat timer, from which a connection is in doubt, in ms. */
const DOUBT_MS = 1_000

/**
 * Decides whether a connection must be probed before a handler starts. The broker gives the prefetched messages of a closed
 * connection to another consumer, and a process that was stalled or cut off has not read of the close yet.
 */
export class Liveness {
  readonly #clock: Clock
  readonly #input: { readonly lastReceivedMs: number }
  /** Longest expected time between two calls of `tick`, in ms. */
  #intervalMs = Number.POSITIVE_INFINITY
  #tickMs = 0
  #tickWallMs = 0
  /** True from a stall to the next probe. Input proves nothing meanwhile: it may have waited in the socket. */
  #hasStalled = false
  #probe: Promise<unknown> | undefined

  constructor(clock: Clock, input: { readonly lastReceivedMs: number }) {
    this.#clock = clock
    this.#input = input
  }

  /** Called by a timer that is due again in `intervalMs`. */
  tick(intervalMs: number): void {
    this.#detectStall(this.#clock.monotonicMs())
    this.#intervalMs = intervalMs
    this.#restart()
  }

  /** Makes the next handler wait for a probe. */
  doubt(): void {
    this.#hasStalled = true
  }

  /**
   * Undefined if the connection is not in doubt. Otherwise it resolves when a round trip on an open channel has ended or failed,
   * and the caller asks again.
   */
  probe(channel: Channel): Promise<unknown> | undefined {
    if (this.#probe) return this.#probe
    const nowMs = this.#clock.monotonicMs()
    this.#detectStall(nowMs)
    if (!this.#hasStalled && nowMs - this.#input.lastReceivedMs <= DOUBT_MS) return undefined
    this.#hasStalled = false
    // Cancelling an unknown consumer has no effect and needs no permission.
    this.#probe = channel.call('basic.cancel', { consumerTag: 'fenbu-probe' }).catch(() => this.doubt())
    // The first reaction, directly followed by those of the callers, so that no later message overtakes theirs.
    void this.#probe.then(() => {
      this.#probe = undefined
    })
    return this.#probe
  }

  /** The monotonic clock stands still while the machine is suspended. */
  #detectStall(nowMs: number): void {
    const elapsedMs = Math.max(nowMs - this.#tickMs, this.#clock.wallMs() - this.#tickWallMs)
    if (elapsedMs <= this.#intervalMs + DOUBT_MS) return
    this.doubt()
    this.#restart()
  }

  #restart(): void {
    this.#tickMs = this.#clock.monotonicMs()
    this.#tickWallMs = this.#clock.wallMs()
  }
}
