import { Fields } from '../fields.ts'
import { TimeWindow } from '../windows/time-window.ts'
import { PRIORITY_SHARES, type Priority } from './priority.ts'

/** Options of load shedding by event-loop delay. */
export interface SheddingOptions {
  /**
   * Event-loop delay from which the process counts as loaded, in ms. Default 50. Too small: garbage collection pauses
   * shed calls.
   */
  readonly loadedDelayMs?: number
  /** Event-loop delay from which all calls below `high` priority are shed, in ms. Default 500. */
  readonly overloadedDelayMs?: number
  /** Window of the peak throughput and the minimum latency, in ms. Default 10,000. */
  readonly windowMs?: number
}

export type ResolvedSheddingOptions = Readonly<Required<SheddingOptions>>

export const SHEDDING_DEFAULTS: ResolvedSheddingOptions = {
  loadedDelayMs: 50,
  overloadedDelayMs: 500,
  windowMs: 10_000,
}

export function resolveSheddingOptions(path: string, input: unknown = {}): ResolvedSheddingOptions {
  const d = SHEDDING_DEFAULTS
  const fields = new Fields(path, input, Object.keys(d))
  const loadedDelayMs = fields.durationMs('loadedDelayMs', d.loadedDelayMs)
  const overloadedDelayMs = fields.durationMs(
    'overloadedDelayMs',
    Math.max(loadedDelayMs, d.overloadedDelayMs),
  )
  if (loadedDelayMs > overloadedDelayMs)
    throw fields.contradiction(
      `loadedDelayMs is ${loadedDelayMs} and overloadedDelayMs ${overloadedDelayMs}; loadedDelayMs must not be the larger`,
    )
  return { loadedDelayMs, overloadedDelayMs, windowMs: fields.durationMs('windowMs', d.windowMs, 100) }
}

const BUCKETS = 20
const ENDED = 0

/**
 * Rejects calls early when the process cannot keep up. While the event loop is delayed, concurrency is limited to the
 * measured capacity: recent peak throughput × minimum latency (Little's law, as in Sentinel's system rule). Lower
 * priorities get a smaller share.
 */
export class LoadShedder {
  readonly #options: ResolvedSheddingOptions
  readonly #ended: TimeWindow
  #delayMs = 0
  /** The shortest duration of this window and of the one before it. */
  #shortestMs = Number.POSITIVE_INFINITY
  #shortestBeforeMs = Number.POSITIVE_INFINITY
  #rotatedMs = Number.NEGATIVE_INFINITY

  constructor(options: ResolvedSheddingOptions) {
    this.#options = options
    this.#ended = new TimeWindow(options.windowMs, BUCKETS, 1)
  }

  /** Receives the host's measurement, a few times per second. */
  onEventLoopDelay(delayMs: number): void {
    this.#delayMs = delayMs
  }

  /** `inFlight`: calls in flight in the process, excluding this one. */
  admits(nowMs: number, inFlight: number, priority: Priority): boolean {
    if (this.#delayMs < this.#options.loadedDelayMs) return true
    if (this.#delayMs >= this.#options.overloadedDelayMs && priority !== 'high') return false
    return inFlight < Math.max(1, this.capacity(nowMs) * PRIORITY_SHARES[priority])
  }

  onEnd(nowMs: number, durationMs: number): void {
    this.#rotate(nowMs)
    this.#ended.add(nowMs, ENDED, 1)
    if (durationMs < this.#shortestMs) this.#shortestMs = durationMs
  }

  /** Measured capacity, in concurrent calls; infinite until there is a measurement. */
  capacity(nowMs: number): number {
    this.#rotate(nowMs)
    const shortestMs = Math.min(this.#shortestMs, this.#shortestBeforeMs)
    const perMs = this.#ended.largestBucket(nowMs, ENDED) / this.#ended.bucketMs
    return perMs === 0 || shortestMs === Number.POSITIVE_INFINITY
      ? Number.POSITIVE_INFINITY
      : perMs * shortestMs
  }

  #rotate(nowMs: number): void {
    const age = nowMs - this.#rotatedMs
    if (age < this.#options.windowMs) return
    this.#shortestBeforeMs = age < 2 * this.#options.windowMs ? this.#shortestMs : Number.POSITIVE_INFINITY
    this.#shortestMs = Number.POSITIVE_INFINITY
    this.#rotatedMs = nowMs
  }
}
