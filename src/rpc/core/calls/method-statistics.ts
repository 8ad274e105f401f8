/** Upper bounds of the buckets of durations, seconds: those that the RPC conventions of OpenTelemetry advise. */
export const DURATION_BOUNDS_SECONDS: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10,
]

const BOUNDS_MICROS: readonly number[] = DURATION_BOUNDS_SECONDS.map((seconds) => seconds * 1e6)

/** Codes that one method counts; errors of further ones are counted as `OTHER`. */
const CODES_MAX = 32

export const OK_CODE = 'OK'
const OTHER_CODE = 'OTHER'

/** Calls that ended with one code. */
export interface CallStatistics {
  count: number
  sumMicros: number
  /** Calls by duration: one number for each bound, and one for those above all. */
  readonly buckets: number[]
}

/** What became of the calls of one method. */
export class MethodStatistics {
  readonly #ok: CallStatistics = noCalls()
  readonly #byCode = new Map<string, CallStatistics>([[OK_CODE, this.#ok]])

  get byCode(): ReadonlyMap<string, CallStatistics> {
    return this.#byCode
  }

  /** A call ended. `code` may come from a handler, so that their number is bounded here. */
  ended(code: string, micros: number): void {
    count(code === OK_CODE ? this.#ok : this.#of(code), micros)
  }

  #of(code: string): CallStatistics {
    const known = this.#byCode.get(code)
    if (known !== undefined) return known
    if (this.#byCode.size > CODES_MAX && code !== OTHER_CODE) return this.#of(OTHER_CODE)
    const made = noCalls()
    this.#byCode.set(code, made)
    return made
  }
}

function noCalls(): CallStatistics {
  return { count: 0, sumMicros: 0, buckets: new Array<number>(BOUNDS_MICROS.length + 1).fill(0) }
}

function count(statistics: CallStatistics, micros: number): void {
  statistics.count++
  statistics.sumMicros += micros
  let at = 0
  while (at < BOUNDS_MICROS.length && micros > BOUNDS_MICROS[at]!) at++
  statistics.buckets[at]!++
}
