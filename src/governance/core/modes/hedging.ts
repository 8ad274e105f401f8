import { Fields } from '../fields.ts'
import type { RetryAllowance } from './call-mode.ts'
import type { LatencyHistogram } from './latency-histogram.ts'

/** Latency percentile after which a hedged attempt starts. */
export const HEDGE_PERCENTILE_DEFAULT = 0.95
/** Fewest measured calls for a meaningful percentile. */
export const HEDGE_CALLS_MIN = 100
/** Limit of concurrent attempts of one call. */
export const HEDGE_ATTEMPTS_MAX = 2

/** Hedging: starts a second attempt while a slow first one is still in flight. Only for idempotent calls. */
export type HedgeOptions =
  | {
      /** Hedges after this fixed delay, in ms. */
      readonly delayMs: number
    }
  | {
      /** Hedges after this percentile of the measured latency. Default 0.95. */
      readonly percentile?: number
    }

export interface HedgePolicy {
  /** A fixed delay in ms, or a latency percentile between 0 and 1. */
  readonly delay: { readonly ms: number } | { readonly percentile: number }
  /** Only idempotent methods are hedged. */
  readonly idempotent: boolean
}

export function resolveHedgeOptions(path: string, hedge: HedgeOptions): HedgePolicy['delay'] {
  const fields = new Fields(path, hedge, ['delayMs', 'percentile'])
  if (fields.has('delayMs') && fields.has('percentile'))
    throw fields.contradiction('delayMs and percentile exclude each other; give one of them')
  return fields.has('delayMs')
    ? { ms: fields.durationMs('delayMs', undefined) }
    : { percentile: fields.ratio('percentile', HEDGE_PERCENTILE_DEFAULT) }
}

/** Delay of the hedged attempt, in ms; undefined if there is none, or too few calls were measured. */
export function hedgeDelayMs(
  { delay, idempotent }: HedgePolicy,
  latencies: LatencyHistogram,
): number | undefined {
  if (!idempotent) return undefined
  if ('ms' in delay) return delay.ms
  return latencies.count >= HEDGE_CALLS_MIN ? latencies.percentile(delay.percentile) : undefined
}

/** Decides whether a due hedge starts, and charges it to the retry budget. `running`: attempts in the `Race`. */
export function mayHedge(
  running: number,
  untried: boolean,
  nowMs: number,
  deadlineMs: number,
  budget: RetryAllowance | undefined,
): boolean {
  if (running >= HEDGE_ATTEMPTS_MAX || !untried || nowMs >= deadlineMs) return false
  return budget === undefined || budget.takeRetry(nowMs)
}
