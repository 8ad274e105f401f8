/** Upper bounds of the duration buckets, in seconds, as advised by OpenTelemetry's RPC conventions. */
export const DURATION_BOUNDS_SECONDS: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10,
]

const BOUNDS_MICROS: readonly number[] = DURATION_BOUNDS_SECONDS.map((seconds) => seconds * 1e6)

/** Maximum number of error codes per method. Further codes are counted as `OTHER`. */
export const CODES_MAX = 32

export const OK_CODE = 'OK'
export const OTHER_CODE = 'OTHER'

/** Statistics of the calls that ended with one code. */
export interface CallStatistics {
  count: number
  sumMicros: number
  /** Call counts by duration: one for each bound, and one for longer calls. */
  readonly buckets: number[]
}

/** Call counts and durations of one method, by result code. */
export class MethodStatistics {
  /** Number of calls that have begun and not ended. */
  inFlight = 0
  readonly #ok: CallStatistics = noCalls()
  readonly #byCode = new Map<string, CallStatistics>([[OK_CODE, this.#ok]])

  get byCode(): ReadonlyMap<string, CallStatistics> {
    return this.#byCode
  }

  /** Records a finished call. Handlers choose `code`, so the number of codes is limited. */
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
  statistics.buckets[bucketOf(micros)]!++
}

/** The index of the duration bucket of a call. */
export function bucketOf(micros: number): number {
  let at = 0
  while (at < BOUNDS_MICROS.length && micros > BOUNDS_MICROS[at]!) at++
  return at
}
