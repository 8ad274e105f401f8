import type { MetricSample } from '../../platform/telemetry/index.ts'
import { DURATION_BOUNDS_SECONDS, type MethodStatistics } from '../core/index.ts'

/** Yields one histogram sample for each result code of a method. */
export function* durationSamples(
  { byCode }: MethodStatistics,
  labels: MetricSample['labels'],
): Generator<MetricSample> {
  for (const [code, { count, sumMicros, buckets }] of byCode) {
    if (count === 0) continue
    const histogram = { bounds: DURATION_BOUNDS_SECONDS, buckets, sum: sumMicros / 1e6 }
    yield { labels: { ...labels, code }, histogram }
  }
}
