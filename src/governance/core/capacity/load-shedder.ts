import { Fields } from '../fields.ts'
import { TimeWindow } from '../windows/time-window.ts'
import { PRIORITY_SHARES, type Priority } from './priority.ts'

export interface SheddingOptions {
  /** Delay of the event loop from which the process counts as loaded, ms. Default 50. Too small: pauses of the garbage collector shed calls. */
  readonly loadedDelayMs?: number
  /** Delay from which all calls but the most important are shed, ms. Default 500. */
  readonly overloadedDelayMs?: number
  /** How far back the best throughput and the shortest duration are remembered, ms. Default 10 000. */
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
      `loadedDelayMs is ${loadedDelayMs} and overloadedDelayMs ${overloadedDelayMs}; the first is to be the smaller`,
    )
  return { loadedDelayMs, overloadedDelayMs, windowMs: fields.durationMs('windowMs', d.windowMs, 100) }
}

const BUCKETS = 20
const ENDED = 0

/**
 * Refuses calls of a process that cannot keep up, before they cost anything. Loaded by the delay of its event loop,
 * it takes no more at a time than it has shown it can do (Sentinel's system rule, Little's law): the best throughput
 * of the last while times the shortest duration; less of it for what is less important.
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

  /** What the host measured, a few times a second. */
  onEventLoopDelay(delayMs: number): void {
    this.#delayMs = delayMs
  }

  /** `inFlight`: calls under way in the process, without this one. */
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

  /** Calls at a time that the process has shown it can do; infinite as long as it has shown nothing. */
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
