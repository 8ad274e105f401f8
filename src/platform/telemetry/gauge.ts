import type { MetricFamily } from './metrics.ts'

export type Sample = readonly [labels: Readonly<Record<string, string>>, value: number]

/** A family of gauges with the given values. */
export function gauge(name: string, help: string, samples: readonly Sample[]): MetricFamily {
  return { name, help, type: 'gauge', samples: samples.map(([labels, value]) => ({ labels, value })) }
}
