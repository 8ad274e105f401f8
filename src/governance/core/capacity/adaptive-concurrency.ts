import { Fields } from '../fields.ts'
import { type Priority, shareOf } from './priority.ts'

/** Options of an adaptive concurrency limit. */
export interface AdaptiveOptions {
  /** Initial concurrency limit. Default 20. */
  readonly initialLimit?: number
  /** Default 4. Too small: too few calls are measured for the limit to recover. */
  readonly minLimit?: number
  /** Default 1,000. */
  readonly maxLimit?: number
  /** Multiple of the baseline latency above which the limit falls. Default 1.5. */
  readonly tolerance?: number
  /** Calls allowed to queue at the callee; the limit grows by this while latency is steady. Default 4. */
  readonly queueSize?: number
  /** Length of one latency sample, in ms. Default 100. */
  readonly sampleMs?: number
}

export type ResolvedAdaptiveOptions = Readonly<Required<AdaptiveOptions>>

export const ADAPTIVE_DEFAULTS: ResolvedAdaptiveOptions = {
  initialLimit: 20,
  minLimit: 4,
  maxLimit: 1_000,
  tolerance: 1.5,
  queueSize: 4,
  sampleMs: 100,
}

export function resolveAdaptiveOptions(path: string, input: unknown = {}): ResolvedAdaptiveOptions {
  const d = ADAPTIVE_DEFAULTS
  const fields = new Fields(path, input, Object.keys(d))
  const minLimit = fields.wholeNumber('minLimit', d.minLimit, 1)
  const maxLimit = fields.wholeNumber('maxLimit', Math.max(minLimit, d.maxLimit), 1)
  if (minLimit > maxLimit)
    throw fields.contradiction(
      `minLimit is ${minLimit} and maxLimit ${maxLimit}; minLimit must not be the larger`,
    )
  const initialDefault = Math.min(maxLimit, Math.max(minLimit, d.initialLimit))
  return {
    initialLimit: fields.wholeNumber('initialLimit', initialDefault, minLimit, maxLimit),
    minLimit,
    maxLimit,
    tolerance: fields.number('tolerance', d.tolerance, 1, 100),
    queueSize: fields.wholeNumber('queueSize', d.queueSize, 1, 1_000),
    sampleMs: fields.durationMs('sampleMs', d.sampleMs),
  }
}

/** Fewest calls in a sample. */
const SAMPLE_CALLS_MIN = 10
/** Weight of one sample in the baseline latency. */
const BASELINE_WEIGHT = 0.01
/** Fraction by which one sample moves the limit towards its target. */
const SMOOTHING = 0.2
/** Multiplicative decrease after a dropped call. Drops come in bursts, so it applies once per `sampleMs`. */
const DROP_FACTOR = 0.9
/** Time after which an expired call counts as dropped while no baseline is known, in ms. */
const UNMEASURED_DROP_MS = 1_000
/** One sample can at most halve the target. */
const GRADIENT_MIN = 0.5
/** After this many saturated samples, one is taken at half the limit. */
const SAMPLES_BETWEEN_PROBES = 50

/**
 * An adaptive concurrency limit, based on Gradient2 of Netflix's concurrency-limits: it grows while latency stays at
 * the baseline, and falls when latency rises. A plain moving average would absorb queueing delay into the baseline. The
 * baseline is therefore learned from unsaturated samples, and periodically from a probe at half the limit. Each
 * priority may use a share of the limit.
 */
export class AdaptiveConcurrency {
  #options: ResolvedAdaptiveOptions
  #limit: number
  #inFlight = 0
  #baselineMs = 0
  #sampleStartMs = Number.NEGATIVE_INFINITY
  #sampleSumMs = 0
  #sampleCalls = 0
  #sampleInFlightMax = 0
  #filledSamples = 0
  #droppedMs = Number.NEGATIVE_INFINITY
  #succeededMs = Number.NEGATIVE_INFINITY
  #probing = false
  /** Calls that began before this time still ran under the full limit. */
  #probeFromMs = Number.POSITIVE_INFINITY

  constructor(options: ResolvedAdaptiveOptions) {
    this.#options = options
    this.#limit = options.initialLimit
  }

  /** Starts again from the initial limit of these options. The calls in flight still count. */
  reconfigure(options: ResolvedAdaptiveOptions): void {
    this.#options = options
    this.#limit = options.initialLimit
    this.#probing = false
  }

  get limit(): number {
    return Math.floor(this.#probing ? this.#limit / 2 : this.#limit)
  }

  get inFlight(): number {
    return this.#inFlight
  }

  /** Acquires a permit; false if the share of this priority is used up. */
  acquire(priority: Priority): boolean {
    if (this.#inFlight >= shareOf(this.limit, priority)) return false
    this.#inFlight++
    if (this.#inFlight > this.#sampleInFlightMax) this.#sampleInFlightMax = this.#inFlight
    return true
  }

  /**
   * `dropped`: the call timed out or was rejected for overload. `expired`: it passed a deadline that its caller chose,
   * which may be too short for a healthy callee. `ignored`: it failed for another reason.
   */
  onEnd(nowMs: number, durationMs: number, ended: 'success' | 'dropped' | 'expired' | 'ignored'): void {
    this.#inFlight--
    if (this.#probing && this.#inFlight <= this.limit) this.#probeFromMs = Math.min(this.#probeFromMs, nowMs)
    if (ended === 'dropped' || (ended === 'expired' && this.#hangs(nowMs, durationMs))) this.#dropped(nowMs)
    else if (ended === 'success') this.#measured(nowMs, durationMs)
  }

  /** True if a call ran longer than the tolerated latency, and no other call succeeded meanwhile. */
  #hangs(nowMs: number, durationMs: number): boolean {
    const toleratedMs = this.#options.tolerance * this.#baselineMs || UNMEASURED_DROP_MS
    return durationMs >= toleratedMs && this.#succeededMs < nowMs - durationMs
  }

  #dropped(nowMs: number): void {
    if (nowMs - this.#droppedMs < this.#options.sampleMs) return
    this.#droppedMs = nowMs
    this.#set(this.#limit * DROP_FACTOR)
  }

  #measured(nowMs: number, durationMs: number): void {
    this.#succeededMs = nowMs
    if (this.#probing && nowMs - durationMs < this.#probeFromMs) return
    if (this.#sampleStartMs === Number.NEGATIVE_INFINITY) this.#sampleStartMs = nowMs
    this.#sampleSumMs += durationMs
    this.#sampleCalls++
    if (nowMs - this.#sampleStartMs < this.#options.sampleMs || this.#sampleCalls < SAMPLE_CALLS_MIN) return
    this.#sampled(Math.max(this.#sampleSumMs / this.#sampleCalls, Number.MIN_VALUE))
    this.#sampleStartMs = nowMs
    this.#sampleSumMs = 0
    this.#sampleCalls = 0
    this.#sampleInFlightMax = this.#inFlight
  }

  #sampled(meanMs: number): void {
    // A sample that uses less than half of the limit is no evidence about it.
    const filled = this.#sampleInFlightMax * 2 >= this.#limit
    if (this.#probing || this.#baselineMs === 0) this.#baselineMs = meanMs
    else if (!filled || meanMs < this.#baselineMs)
      this.#baselineMs += (meanMs - this.#baselineMs) * BASELINE_WEIGHT
    if (this.#probing) {
      this.#probing = false
      return
    }
    if (filled) this.#adapt(meanMs)
  }

  #adapt(meanMs: number): void {
    const gradient = (this.#options.tolerance * this.#baselineMs) / meanMs
    const target = this.#limit * Math.min(1, Math.max(GRADIENT_MIN, gradient)) + this.#options.queueSize
    this.#set(this.#limit * (1 - SMOOTHING) + target * SMOOTHING)
    if (++this.#filledSamples < SAMPLES_BETWEEN_PROBES) return
    this.#filledSamples = 0
    this.#probing = true
    this.#probeFromMs = Number.POSITIVE_INFINITY
  }

  #set(limit: number): void {
    this.#limit = Math.min(this.#options.maxLimit, Math.max(this.#options.minLimit, limit))
  }
}
