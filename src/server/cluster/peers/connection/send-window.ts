import type { Clock } from '../../../../platform/base/index.ts'

/** The smallest and initial window. At 20 Mbit/s it takes 26 ms. */
const WINDOW_BYTES_MIN = 64 * 1024
/** Time that data may add to the round trip. The broker's lease has gaps from a round trip of about 260 ms. */
const QUEUE_DELAY_MS_MAX = 80
/** Rise of the base round trip with each ping of an idle connection, so that it follows a route that has become longer. */
const BASE_RISE_MS = 5
/** Interval at which a busy connection that has seen too much delay measures its base round trip again. */
const PROBE_INTERVAL_MS = 5_000
/** Wait for the next pong after which a connection is stalled. An election fits between this and the idle timeout. */
const STALLED_AFTER_MS = 1_000

interface PendingPing {
  readonly sentMs: number
  /** Bytes sent between the previous ping and this one. */
  readonly bytes: number
  readonly wasIdle: boolean
  /** True if its round trip replaces the base round trip. */
  readonly isProbe: boolean
}

/**
 * Limits the bytes of one connection that the peer has not read yet (ADR 0211). TCP alone fills the queue of the slowest
 * router, and heartbeats on other connections then wait in it too. A pong acknowledges the bytes before its ping and
 * measures the round trip. The window shrinks while that exceeds the base round trip by `QUEUE_DELAY_MS_MAX`, and otherwise
 * grows while it limits the sender.
 *
 * Only a ping behind no data can tell a longer route from a queue. A delayed connection therefore pauses at intervals, until
 * its data and then one such ping are acknowledged.
 */
export class SendWindow {
  readonly #clock: Clock
  /** Oldest first. */
  readonly #pings: PendingPing[] = []
  #windowBytes = WINDOW_BYTES_MIN
  #inflightBytes = 0
  #bytesSincePing = 0
  /** The round trip without queueing. */
  #baseMs = Number.POSITIVE_INFINITY
  #lastPongMs = Number.NEGATIVE_INFINITY
  /** The number of the probe interval of the last pong, and whether data was delayed in it. */
  #interval = 0
  #wasDelayed = false
  #isPaused = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Bytes that may be sent now; zero or less if the window is full. */
  get freeBytes(): number {
    return this.#isPaused ? 0 : this.#windowBytes - this.#inflightBytes
  }

  /** A quarter of the window is acknowledged at a time, so that the rest keeps the link busy. */
  get bytesPerPing(): number {
    return Math.floor(this.#windowBytes / 4)
  }

  get isPingDue(): boolean {
    return this.#isProbeDue || this.#bytesSincePing >= this.bytesPerPing
  }

  /** True while the peer acknowledges nothing. A connection that is only slow keeps receiving pongs. */
  get isStalled(): boolean {
    const oldest = this.#pings[0]
    if (oldest === undefined) return false
    return this.#clock.monotonicMs() - Math.max(oldest.sentMs, this.#lastPongMs) >= STALLED_AFTER_MS
  }

  sent(bytes: number): void {
    this.#inflightBytes += bytes
    this.#bytesSincePing += bytes
  }

  pingSent(): void {
    const wasIdle = this.#inflightBytes < WINDOW_BYTES_MIN / 4
    this.#pings.push({
      sentMs: this.#clock.monotonicMs(),
      bytes: this.#bytesSincePing,
      wasIdle,
      isProbe: this.#isProbeDue,
    })
    this.#bytesSincePing = 0
  }

  /** `isLimiting` is true if data is waiting for the window. */
  pongReceived(isLimiting: boolean): void {
    const ping = this.#pings.shift()
    if (ping === undefined) return
    this.#inflightBytes -= ping.bytes

    this.#lastPongMs = this.#clock.monotonicMs()
    const roundTripMs = this.#lastPongMs - ping.sentMs
    if (ping.isProbe) {
      this.#baseMs = roundTripMs
      this.#isPaused = false
    }
    this.#baseMs = Math.min(roundTripMs, this.#baseMs + (ping.wasIdle ? BASE_RISE_MS : 0))
    const isDelayed = roundTripMs > this.#baseMs + QUEUE_DELAY_MS_MAX

    // The window changes by half in each round trip. It also shrinks while it is unused, since the link may change.
    const wasUnused = ping.wasIdle || ping.isProbe
    const stepBytes = Math.floor((wasUnused ? this.#windowBytes : ping.bytes) / 2)
    if (wasUnused || isDelayed) this.#windowBytes = Math.max(WINDOW_BYTES_MIN, this.#windowBytes - stepBytes)
    else if (isLimiting) this.#windowBytes += stepBytes

    // The wall clock lets all connections pause together. Otherwise each would take the queue of the others for its route.
    const interval = Math.floor(this.#clock.wallMs() / PROBE_INTERVAL_MS)
    if (interval !== this.#interval && this.#wasDelayed && !wasUnused) this.#isPaused = true
    this.#interval = interval
    this.#wasDelayed = !wasUnused && (this.#wasDelayed || isDelayed)
  }

  get #isProbeDue(): boolean {
    return this.#isPaused && this.#pings.length === 0
  }
}
