// Spaces the beginnings of a workflow's runs evenly, for the option `perSecond`. Times are in ms, with fractions.

/**
 * Time by which a worker may be late without losing a permit. Without it, the rate could not exceed one run for each round
 * of poll and claim. The interval is longer by the same share, so that no second has more permits than the limit.
 */
const SLACK_MS = 50
/** A permit that lies further in the future shows that the clock has stepped back. */
const CLOCK_SKEW_MS = 1_000

export interface Permits {
  readonly count: number
  /** The time for which the last permit was given. */
  readonly lastMs: number
  /** The earliest time of a further one. */
  readonly nextMs: number
}

/** Takes up to `wanted` permits. Those that no worker has taken in time are lost, so no burst follows an outage. */
export function permitsAt(
  nowMs: number,
  lastMs: number | undefined,
  perSecond: number,
  wanted: number,
): Permits {
  const intervalMs = (1_000 + SLACK_MS) / perSecond
  const isKnown = lastMs !== undefined && lastMs <= nowMs + CLOCK_SKEW_MS
  const firstMs = Math.max(isKnown ? lastMs + intervalMs : nowMs, nowMs - SLACK_MS)

  const available = Math.max(0, Math.floor((nowMs - firstMs) / intervalMs) + 1)
  const count = Math.min(wanted, available)
  const nextMs = firstMs + count * intervalMs
  return { count, lastMs: nextMs - intervalMs, nextMs }
}
