/** One measurement of a queue. The totals come from the management API. */
export interface Sample {
  readonly atMs: number
  readonly ready: number
  readonly published?: number
  readonly acknowledged?: number
}

/** Messages per second, and seconds until the queue is empty; null where they are unknown. */
export interface Trend {
  readonly changePerSecond: number | null
  readonly inPerSecond: number | null
  readonly outPerSecond: number | null
  readonly emptyInSeconds: number | null
}

export function trendOf(first: Sample, last: Sample): Trend {
  const seconds = (last.atMs - first.atMs) / 1_000
  const rate = (from: number | undefined, to: number | undefined): number | null =>
    from === undefined || to === undefined || seconds === 0
      ? null
      : Math.round((10 * (to - from)) / seconds) / 10
  // A total starts again when the broker restarts.
  const total = (from: number | undefined, to: number | undefined): number | null =>
    to! < from! ? null : rate(from, to)
  const drained = first.ready - last.ready
  const emptyInSeconds = drained > 0 ? Math.ceil((last.ready * seconds) / drained) : null
  return {
    changePerSecond: rate(first.ready, last.ready),
    inPerSecond: total(first.published, last.published),
    outPerSecond: total(first.acknowledged, last.acknowledged),
    emptyInSeconds: last.ready === 0 ? 0 : emptyInSeconds,
  }
}
