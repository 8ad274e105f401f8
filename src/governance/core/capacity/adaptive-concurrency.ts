import { Fields } from '../fields.ts'
import { type Priority, shareOf } from './priority.ts'

export interface AdaptiveOptions {
  /** Calls under way at a time, to begin with. Default 20. */
  readonly initialLimit?: number
  /** Default 4. Too small: a bad start is never left, for want of calls to learn from. */
  readonly minLimit?: number
  /** Default 1 000. */
  readonly maxLimit?: number
  /** How many times the long-term duration a call may take before the limit falls. Default 1.5. */
  readonly tolerance?: number
  /** Calls allowed to queue in what is called, by which the limit grows while durations are steady. Default 4. */
  readonly queueSize?: number
  /** Durations of so long are one sample, ms. Default 100. */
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
      `minLimit is ${minLimit} and maxLimit ${maxLimit}; the first is to be the smaller`,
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

/** A sample of fewer calls says too little. */
const SAMPLE_CALLS_MIN = 10
/** Weight of one sample in the usual duration. */
const BASELINE_WEIGHT = 0.01
/** How much of a change one sample may make. */
const SMOOTHING = 0.2
/** What dropped calls leave of the limit; those of one sample's time count once, as they come in bursts. */
const DROP_FACTOR = 0.9
/** One sample at most halves what the limit aims at. */
const GRADIENT_MIN = 0.5
/** After so many samples with the limit filled, one is taken at half of it. */
const SAMPLES_BETWEEN_PROBES = 50

/**
 * Finds how many calls may be under way, after Gradient2 of Netflix's concurrency-limits: while calls take as long as
 * usual the limit grows, when they take longer it falls. Calls that fill the limit also make the queue that slows
 * them, and a mean over them would make any queue usual in the end; so what is usual is learnt from calls that do not
 * fill it, and every now and then from a sample at half the limit. By priority, calls may fill the limit or a share.
 */
export class AdaptiveConcurrency {
  readonly #options: ResolvedAdaptiveOptions
  #limit: number
  #inFlight = 0
  #baselineMs = 0
  #sampleStartMs = Number.NEGATIVE_INFINITY
  #sampleSumMs = 0
  #sampleCalls = 0
  #sampleInFlightMax = 0
  #filledSamples = 0
  #droppedMs = Number.NEGATIVE_INFINITY
  #probing = false
  /** Calls that began earlier still felt the full limit. */
  #probeFromMs = Number.POSITIVE_INFINITY

  constructor(options: ResolvedAdaptiveOptions) {
    this.#options = options
    this.#limit = options.initialLimit
  }

  get limit(): number {
    return Math.floor(this.#probing ? this.#limit / 2 : this.#limit)
  }

  get inFlight(): number {
    return this.#inFlight
  }

  /** Takes a place; false if calls of this priority have filled theirs. */
  acquire(priority: Priority): boolean {
    if (this.#inFlight >= shareOf(this.limit, priority)) return false
    this.#inFlight++
    if (this.#inFlight > this.#sampleInFlightMax) this.#sampleInFlightMax = this.#inFlight
    return true
  }

  /** `dropped`: it timed out or was refused for overload. What failed by itself says nothing: `ignored`. */
  onEnd(nowMs: number, durationMs: number, ended: 'success' | 'dropped' | 'ignored'): void {
    this.#inFlight--
    if (this.#probing && this.#inFlight <= this.limit) this.#probeFromMs = Math.min(this.#probeFromMs, nowMs)
    if (ended === 'dropped') this.#dropped(nowMs)
    else if (ended === 'success') this.#measured(nowMs, durationMs)
  }

  #dropped(nowMs: number): void {
    if (nowMs - this.#droppedMs < this.#options.sampleMs) return
    this.#droppedMs = nowMs
    this.#set(this.#limit * DROP_FACTOR)
  }

  #measured(nowMs: number, durationMs: number): void {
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
    // Calls that do not use half of the limit say nothing about it.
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
