import { bucketOf, CODES_MAX, DURATION_BOUNDS_SECONDS, OK_CODE, OTHER_CODE } from './method-statistics.ts'

/** The calls of one method that ended within a period. */
export interface CallSummary {
  /** Number of calls by result code. `OK` counts the successful ones. */
  readonly codes: Readonly<Record<string, number>>
  /** Number of calls by duration: one for each bound, and one for longer calls. A refused call has no duration. */
  readonly buckets: readonly number[]
  /** Sum of the durations. */
  readonly sumMicros: number
}

const INTERVAL_MS = 15_000
/** Number of intervals that are kept, including the current one. */
const INTERVALS = 20

// The numbers of one interval: its duration buckets, the sum of its durations, and its successful calls.
const BUCKETS = DURATION_BOUNDS_SECONDS.length + 1
const SUM_AT = BUCKETS
const OK_AT = BUCKETS + 1
const WIDTH = BUCKETS + 2

/**
 * Counts the calls of one method in the last five minutes, in a ring of intervals. An interval is cleared when a call or a
 * reader finds that its time has passed, so there is no timer. A series of successful calls allocates nothing.
 */
export class RecentCalls {
  /** `WIDTH` numbers for each interval. Undefined until the first call. */
  #rows: Float64Array | undefined
  /** For each error code, its count in each interval. */
  readonly #errors = new Map<string, Uint32Array>()
  /** For each error code, its count since the last successful call. */
  readonly #sinceSuccess = new Map<string, number>()
  /** Position of the current interval in the ring. */
  #at = 0
  /** End of the current interval, in monotonic ms. */
  #endMs = Number.NEGATIVE_INFINITY

  /** Counts a call at `nowMs`, in monotonic ms. `micros` is its duration, which a refused call does not have. */
  add(nowMs: number, code: string, micros?: number): void {
    this.#rows ??= new Float64Array(INTERVALS * WIDTH)
    const rows = this.#rows
    if (nowMs >= this.#endMs) this.#advance(rows, nowMs)

    const row = this.#at * WIDTH
    if (code === OK_CODE) {
      rows[row + OK_AT]!++
      if (this.#sinceSuccess.size > 0) this.#sinceSuccess.clear()
    } else {
      this.#countsOf(code)[this.#at]!++
      const counted = this.#errors.has(code) ? code : OTHER_CODE
      this.#sinceSuccess.set(counted, (this.#sinceSuccess.get(counted) ?? 0) + 1)
    }

    if (micros === undefined) return
    rows[row + bucketOf(micros)]!++
    rows[row + SUM_AT]! += micros
  }

  /** The number of calls since the last successful one, by code. Undefined if there are none. */
  get sinceSuccess(): CallSummary['codes'] | undefined {
    return this.#sinceSuccess.size === 0 ? undefined : Object.fromEntries(this.#sinceSuccess)
  }

  /** Sums the intervals that lie wholly within the last `periodMs`. Returns undefined if they have no call. */
  summary(nowMs: number, periodMs: number): CallSummary | undefined {
    const rows = this.#rows
    if (rows === undefined) return undefined
    if (nowMs >= this.#endMs) this.#advance(rows, nowMs)

    const length = Math.min(INTERVALS, Math.floor(periodMs / INTERVAL_MS))
    const positions = Array.from({ length }, (_, age) => (this.#at - age + INTERVALS) % INTERVALS)
    const sum = (numberAt: (at: number) => number): number =>
      positions.reduce((total, at) => total + numberAt(at), 0)
    const column = (offset: number): number => sum((at) => rows[at * WIDTH + offset]!)

    const errors = [...this.#errors].map(([code, counts]) => [code, sum((at) => counts[at]!)] as const)
    const codes = [[OK_CODE, column(OK_AT)] as const, ...errors].filter(([, count]) => count > 0)
    if (codes.length === 0) return undefined
    return {
      codes: Object.fromEntries(codes),
      buckets: Array.from({ length: BUCKETS }, (_, offset) => column(offset)),
      sumMicros: column(SUM_AT),
    }
  }

  /** Moves to the interval of `nowMs`, and clears those that it reuses. */
  #advance(rows: Float64Array, nowMs: number): void {
    const endMs = (Math.floor(nowMs / INTERVAL_MS) + 1) * INTERVAL_MS
    const steps = Math.min(INTERVALS, (endMs - this.#endMs) / INTERVAL_MS)
    this.#endMs = endMs
    for (let step = 0; step < steps; step++) {
      this.#at = (this.#at + 1) % INTERVALS
      rows.fill(0, this.#at * WIDTH, (this.#at + 1) * WIDTH)
      for (const counts of this.#errors.values()) counts[this.#at] = 0
    }

    // A code that no longer occurs makes room for another.
    for (const [code, counts] of this.#errors) {
      if (counts.some(Boolean)) continue
      this.#errors.delete(code)
      this.#sinceSuccess.delete(code)
    }
  }

  /** Handlers choose `code`, so the number of codes is limited. */
  #countsOf(code: string): Uint32Array {
    const known = this.#errors.get(code)
    if (known !== undefined) return known
    if (this.#errors.size >= CODES_MAX && code !== OTHER_CODE) return this.#countsOf(OTHER_CODE)
    const counts = new Uint32Array(INTERVALS)
    this.#errors.set(code, counts)
    return counts
  }
}
