import { Fields } from '../fields.ts'

/** Options of a circuit breaker. */
export interface BreakerOptions {
  /** Length of the sliding window, in ms; or set `windowCalls` for a count-based window. Default 10,000 ms. */
  readonly windowMs?: number
  /** Length of the sliding window as a number of calls, instead of `windowMs`. */
  readonly windowCalls?: number
  /**
   * Calls that the window must hold before the breaker can open. Default 20, or `windowCalls` if that is less. Too
   * small: a single failure opens it.
   */
  readonly minCalls?: number
  /** Opens when this share of the calls failed. Default 0.5. */
  readonly failureRatio?: number
  /** A call that takes longer is slow. By default none is. */
  readonly slowCallMs?: number
  /** Opens when this share of the calls was slow. Default 0.8. */
  readonly slowRatio?: number
  /** Initial open duration, in ms; it doubles each time the probes fail. Default 5,000. */
  readonly openMs?: number
  /** Longest time that it stays open, ms. Default 60,000. */
  readonly openMsMax?: number
  /** Number of probe calls in the half-open state. Default 5. */
  readonly probes?: number
  /** Time after which unfinished probes are abandoned, in ms. Default 10,000. */
  readonly probeTimeoutMs?: number
}

export interface ResolvedBreakerOptions {
  readonly windowMs: number
  /** Undefined for a time-based window. */
  readonly windowCalls: number | undefined
  readonly minCalls: number
  readonly failureRatio: number
  /** Infinite: no call is slow. */
  readonly slowCallMs: number
  readonly slowRatio: number
  readonly openMs: number
  readonly openMsMax: number
  readonly probes: number
  readonly probeTimeoutMs: number
}

export const BREAKER_DEFAULTS: ResolvedBreakerOptions = {
  windowMs: 10_000,
  windowCalls: undefined,
  minCalls: 20,
  failureRatio: 0.5,
  slowCallMs: Number.POSITIVE_INFINITY,
  slowRatio: 0.8,
  openMs: 5_000,
  openMsMax: 60_000,
  probes: 5,
  probeTimeoutMs: 10_000,
}

const CALLS_MAX = 1_000_000

export function resolveBreakerOptions(path: string, input: unknown = {}): ResolvedBreakerOptions {
  const d = BREAKER_DEFAULTS
  const fields = new Fields(path, input, Object.keys(d))
  const windowCalls = fields.has('windowCalls')
    ? fields.wholeNumber('windowCalls', undefined, 1, CALLS_MAX)
    : undefined
  const openMs = fields.durationMs('openMs', d.openMs)
  const options: ResolvedBreakerOptions = {
    windowMs: fields.durationMs('windowMs', d.windowMs),
    windowCalls,
    minCalls: fields.wholeNumber('minCalls', Math.min(d.minCalls, windowCalls ?? d.minCalls), 1, CALLS_MAX),
    failureRatio: fields.ratio('failureRatio', d.failureRatio),
    slowCallMs: fields.has('slowCallMs') ? fields.durationMs('slowCallMs', undefined) : d.slowCallMs,
    slowRatio: fields.ratio('slowRatio', d.slowRatio),
    openMs,
    openMsMax: fields.durationMs('openMsMax', Math.max(openMs, d.openMsMax)),
    probes: fields.wholeNumber('probes', d.probes, 1, 1_000),
    probeTimeoutMs: fields.durationMs('probeTimeoutMs', d.probeTimeoutMs),
  }
  refuseContradictions(fields, options)
  return options
}

function refuseContradictions(fields: Fields, options: ResolvedBreakerOptions): void {
  const { windowCalls, minCalls, openMs, openMsMax } = options
  if (windowCalls !== undefined && fields.has('windowMs'))
    throw fields.contradiction('windowMs and windowCalls exclude each other; give one of them')
  if (windowCalls !== undefined && minCalls > windowCalls)
    throw fields.contradiction(
      `minCalls is ${minCalls} and windowCalls ${windowCalls}: it would never open; give a smaller minCalls`,
    )
  if (openMs > openMsMax)
    throw fields.contradiction(
      `openMs is ${openMs} and openMsMax ${openMsMax}; openMs must not be the larger`,
    )
  if (fields.has('slowRatio') && !fields.has('slowCallMs'))
    throw fields.contradiction('slowRatio without slowCallMs: no call would be slow; give both')
}
