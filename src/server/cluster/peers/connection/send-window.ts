import type { Clock } from '../../../../platform/base/index.ts'

/** The smallest and initial window. At 20 Mbit/s it takes 26 ms. */
const WINDOW_BYTES_MIN = 64 * 1024
/** Time that data may add to the round trip. The broker's lease has gaps from a round trip of about 260 ms. */
const QUEUE_DELAY_MS_MAX = 80
/** Rise of the base round trip with each ping of an idle connection, so that it follows a route that has become longer. */
const BASE_RISE_MS = 5
/** Wait for the next pong after which a connection is stalled. An election fits between this and the idle timeout. */
const STALLED_AFTER_MS = 1_000

interface PendingPing {
  readonly sentMs: number
  /** Bytes sent between the previous ping and this one. */
  readonly bytes: number
  readonly wasIdle: boolean
}

/**
 * Limits the bytes of one connection that the peer has not read yet (ADR 0211). TCP alone fills the queue of the slowest
 * router, and heartbeats on other connections then wait in it too. A pong acknowledges the bytes before its ping and
 * measures the round trip. The window shrinks while that exceeds the base round trip by `QUEUE_DELAY_MS_MAX`, and otherwise
 * grows while it limits the sender.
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

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Bytes that may be sent now; zero or less if the window is full. */
  get freeBytes(): number {
    return this.#windowBytes - this.#inflightBytes
  }

  /** A quarter of the window is acknowledged at a time, so that the rest keeps the link busy. */
  get bytesPerPing(): number {
    return Math.floor(this.#windowBytes / 4)
  }

  get isPingDue(): boolean {
    return this.#bytesSincePing >= this.bytesPerPing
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
    this.#pings.push({ sentMs: this.#clock.monotonicMs(), bytes: this.#bytesSincePing, wasIdle })
    this.#bytesSincePing = 0
  }

  /** `isLimiting` is true if data is waiting for the window. */
  pongReceived(isLimiting: boolean): void {
    const ping = this.#pings.shift()
    if (ping === undefined) return
    this.#inflightBytes -= ping.bytes

    this.#lastPongMs = this.#clock.monotonicMs()
    const roundTripMs = this.#lastPongMs - ping.sentMs
    this.#baseMs = Math.min(roundTripMs, this.#baseMs + (ping.wasIdle ? BASE_RISE_MS : 0))

    // The window changes by half in each round trip. It also shrinks while it is unused, since the link may change.
    const stepBytes = Math.floor((ping.wasIdle ? this.#windowBytes : ping.bytes) / 2)
    if (ping.wasIdle || roundTripMs > this.#baseMs + QUEUE_DELAY_MS_MAX)
      this.#windowBytes = Math.max(WINDOW_BYTES_MIN, this.#windowBytes - stepBytes)
    else if (isLimiting) this.#windowBytes += stepBytes
  }
}
