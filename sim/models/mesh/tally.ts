const BUCKET_MS = 1_000

/** The statistics of a run. The per-second series are indexed by each call's start time. */
export class Tally {
  readonly offered: number[]
  readonly good: number[]
  readonly attempts: number[]
  readonly #latencies: number[] = []
  readonly #measureFromMs: number
  calls = 0
  succeeded = 0
  /** Attempts of the measured calls. */
  attemptsMeasured = 0
  /** Attempts of the measured calls, by server. */
  readonly perServer: number[]

  constructor(durationMs: number, measureFromMs: number, servers: number) {
    const zeros = (length: number): number[] => Array.from({ length }, () => 0)
    const buckets = Math.ceil(durationMs / BUCKET_MS)
    this.offered = zeros(buckets)
    this.good = zeros(buckets)
    this.attempts = zeros(buckets)
    this.perServer = zeros(servers)
    this.#measureFromMs = measureFromMs
  }

  onCall(startedMs: number): void {
    this.offered[Math.floor(startedMs / BUCKET_MS)]!++
    if (startedMs >= this.#measureFromMs) this.calls++
  }

  onAttempt(callMs: number, nowMs: number, server: number): void {
    this.attempts[Math.floor(nowMs / BUCKET_MS)]!++
    if (callMs < this.#measureFromMs) return
    this.attemptsMeasured++
    this.perServer[server]!++
  }

  /** Once for each call. */
  onEnd(startedMs: number, durationMs: number, good: boolean): void {
    if (good) this.good[Math.floor(startedMs / BUCKET_MS)]!++
    if (startedMs < this.#measureFromMs) return
    if (good) this.succeeded++
    this.#latencies.push(durationMs)
  }

  /** A latency percentile over all measured calls, including failed ones, in ms. */
  percentileMs(share: number): number {
    const sorted = this.#latencies.sort((a, b) => a - b)
    return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0
  }
}
