import { checkFunction } from '../base/index.ts'
import { UserHook } from './user-hook.ts'

export const METRIC_SOURCE: UserHook = new UserHook('a metric source')

/** A metric with all its current samples. */
export interface MetricFamily {
  /** Lower case with underscores; counters end in `_total`. */
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly samples: readonly MetricSample[]
}

export interface MetricSample {
  readonly labels: Readonly<Record<string, string>>
  /** The value of a counter or gauge. */
  readonly value?: number
  readonly histogram?: HistogramSample
}

export interface HistogramSample {
  /** Upper bounds, ascending. */
  readonly bounds: readonly number[]
  /** Non-cumulative count of each bucket, and a last one for observations above all bounds. */
  readonly buckets: readonly number[]
  readonly sum: number
}

/** A function that returns current metrics. It runs only when they are scraped. */
export type MetricSource = () => Iterable<MetricFamily>

/** Maximum number of label sets per family. Further samples are summed under the label value `OTHER`. */
const SAMPLES_MAX = 500

/** Labels with unbounded cardinality: callers or operators choose their values. */
const UNBOUNDED_LABELS: readonly string[] = ['service', 'group', 'version', 'method', 'instance', 'queue']
const OTHER = 'OTHER'

/**
 * Collects metrics from several sources. Families with the same name are merged, and samples with the same labels are
 * summed.
 */
export class Metrics {
  readonly #sources = new Set<MetricSource>()

  /** Adds a source. Returns a function that removes it. */
  add(source: MetricSource): () => void {
    checkFunction('metrics', 'source', source)
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  collect(): readonly MetricFamily[] {
    const families = new Map<string, { family: MetricFamily; samples: Map<string, MetricSample> }>()
    for (const source of this.#sources)
      for (const family of METRIC_SOURCE.value(source, source())) {
        const known = families.get(family.name)
        const { samples } = known ?? { samples: new Map<string, MetricSample>() }
        if (known === undefined) families.set(family.name, { family, samples })
        for (const sample of family.samples) addTo(samples, sample)
      }
    return [...families.values()].map(({ family, samples }) => ({
      ...family,
      samples: [...samples.values()],
    }))
  }
}

function addTo(samples: Map<string, MetricSample>, sample: MetricSample): void {
  const key = keyOf(sample.labels)
  const known = samples.get(key)
  if (known !== undefined) samples.set(key, sum(known, sample))
  else if (samples.size < SAMPLES_MAX) samples.set(key, sample)
  else {
    const other = { ...sample, labels: collapsed(sample.labels) }
    const otherKey = keyOf(other.labels)
    const before = samples.get(otherKey)
    samples.set(otherKey, before === undefined ? other : sum(before, other))
  }
}

function keyOf(labels: MetricSample['labels']): string {
  return JSON.stringify(Object.entries(labels))
}

function collapsed(labels: MetricSample['labels']): MetricSample['labels'] {
  return Object.fromEntries(
    Object.entries(labels).map(([name, value]) => [name, UNBOUNDED_LABELS.includes(name) ? OTHER : value]),
  )
}

function sum(one: MetricSample, other: MetricSample): MetricSample {
  const { labels } = one
  if (one.histogram === undefined || other.histogram === undefined)
    return { labels, value: (one.value ?? 0) + (other.value ?? 0) }
  const { buckets } = other.histogram
  return {
    labels,
    histogram: {
      bounds: one.histogram.bounds,
      buckets: one.histogram.buckets.map((count, at) => count + buckets[at]!),
      sum: one.histogram.sum + other.histogram.sum,
    },
  }
}
