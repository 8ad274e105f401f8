import type { Clock } from '../../platform/base/index.ts'
import type { Channel } from './channel.ts'

/** Time without input, or lateness of the heartbeat timer or of a probe's reply, from which a connection is in doubt, in ms. */
const DOUBT_MS = 1_000
/** Number of timer intervals without a heartbeat from which the broker may close the connection. It waits for four, from its last input. */
const BLOCKED_INTERVALS = 3

/**
 * Decides whether a connection must be probed before a handler starts. The broker gives the prefetched messages of a closed
 * connection to another consumer, and a process that was stalled or cut off has not read of the close yet. Input that ends a silence
 * may have waited in a proxy or a socket, so only a timely reply to a probe ends the doubt.
 */
export class Liveness {
  readonly #clock: Clock
  readonly #input: { readonly lastReceivedMs: number }
  /** Longest expected time between two calls of `tick`, in ms. */
  #intervalMs = Number.POSITIVE_INFINITY
  #tickMs = 0
  #tickWallMs = 0
  /** Monotonic time at which the last stall of `BLOCKED_INTERVALS` or more was noticed. */
  #blockedMs = Number.NEGATIVE_INFINITY
  /** True from a stall or a silence to the next probe. */
  #isInDoubt = false
  /** Arrival time of the latest complete frame. */
  #frameMs: number
  /** Duration of the latest probe, in ms. */
  #roundTripMs = 0
  #probe: Promise<unknown> | undefined

  constructor(clock: Clock, input: { readonly lastReceivedMs: number }) {
    this.#clock = clock
    this.#input = input
    this.#frameMs = input.lastReceivedMs
  }

  /** Called by a timer that is due again in `intervalMs`. */
  tick(intervalMs: number): void {
    this.#detectStall(this.#clock.monotonicMs())
    this.#intervalMs = intervalMs
    this.#restart()
  }

  /** Called for each frame. During a probe, the time of its reply decides instead. */
  received(): void {
    const { lastReceivedMs } = this.#input
    if (lastReceivedMs - this.#frameMs > DOUBT_MS && this.#probe === undefined) this.doubt()
    this.#frameMs = lastReceivedMs
  }

  /** True if, since that monotonic time, the process has sent no heartbeat for so long that the broker may give it up. */
  wasBlockedSince(sinceMs: number): boolean {
    this.#detectStall(this.#clock.monotonicMs())
    return this.#blockedMs >= sinceMs
  }

  /** Called when the connection has ended. The timer stops then, which is no stall. */
  stop(): void {
    this.tick(Number.POSITIVE_INFINITY)
  }

  /** Makes the next handler wait for a probe. */
  doubt(): void {
    this.#isInDoubt = true
  }

  /**
   * Undefined if the connection is not in doubt. Otherwise it resolves when a round trip on an open channel has ended or failed,
   * and the caller asks again.
   */
  probe(channel: Channel): Promise<unknown> | undefined {
    if (this.#probe) return this.#probe
    const nowMs = this.#clock.monotonicMs()
    this.#detectStall(nowMs)
    if (!this.#isInDoubt && nowMs - this.#frameMs <= DOUBT_MS) return undefined
    this.#isInDoubt = false
    // Cancelling an unknown consumer has no effect and needs no permission.
    this.#probe = channel.call('basic.cancel', { consumerTag: 'fenbu-probe' }).then(
      () => this.#answered(nowMs),
      () => this.doubt(),
    )
    // The first reaction, directly followed by those of the callers, so that no later message overtakes theirs.
    void this.#probe.then(() => {
      this.#probe = undefined
    })
    return this.#probe
  }

  /** Lateness is relative to the previous probe: with a fixed limit, no handler would ever start on a slow connection. */
  #answered(sentMs: number): void {
    const roundTripMs = this.#clock.monotonicMs() - sentMs
    if (roundTripMs > this.#roundTripMs + DOUBT_MS) this.doubt()
    this.#roundTripMs = roundTripMs
  }

  /** The monotonic clock stands still while the machine is suspended. */
  #detectStall(nowMs: number): void {
    const elapsedMs = Math.max(nowMs - this.#tickMs, this.#clock.wallMs() - this.#tickWallMs)
    if (elapsedMs <= this.#intervalMs + DOUBT_MS) return
    if (elapsedMs >= BLOCKED_INTERVALS * this.#intervalMs) this.#blockedMs = nowMs
    this.doubt()
    this.#restart()
  }

  #restart(): void {
    this.#tickMs = this.#clock.monotonicMs()
    this.#tickWallMs = this.#clock.wallMs()
  }
}
