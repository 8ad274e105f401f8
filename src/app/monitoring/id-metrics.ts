import type { NamedIdsStatus } from '../../id/index.ts'
import type { MetricFamily, MetricSample } from '../../rpc/index.ts'

/** Gauges of how long id generators can continue if their engine becomes unreachable. */
export function idMetrics(statuses: readonly NamedIdsStatus[]): readonly MetricFamily[] {
  return [
    {
      name: 'fenbu_id_left_seconds',
      help: 'Time for which snowflake ids can still be generated if the worker id lease is not renewed, by name.',
      type: 'gauge',
      samples: least(statuses, ({ leftMs }) => leftMs && leftMs / 1_000),
    },
    {
      name: 'fenbu_id_left_ids',
      help: 'Ids left in the ranges that are already allocated, by name.',
      type: 'gauge',
      samples: least(statuses, ({ leftIds }) => leftIds),
    },
  ]
}

/** Of several generators with the same name, reports the one that would run out first. */
function least(
  statuses: readonly NamedIdsStatus[],
  leftOf: (status: NamedIdsStatus) => number | undefined,
): readonly MetricSample[] {
  const byName = new Map<string, number>()
  for (const status of statuses) {
    const left = leftOf(status)
    if (left !== undefined) byName.set(status.name, Math.min(left, byName.get(status.name) ?? left))
  }
  return [...byName].map(([name, value]) => ({ labels: { name }, value }))
}
