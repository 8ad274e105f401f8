import { checkFunction } from '../base/index.ts'

/** Something that is measured, with all its values at one moment. */
export interface MetricFamily {
  /** Lower case with underscores; counters end in `_total`. */
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly samples: readonly MetricSample[]
}

export interface MetricSample {
  readonly labels: Readonly<Record<string, string>>
  /** Of a counter or a gauge. */
  readonly value?: number
  readonly histogram?: HistogramSample
}

export interface HistogramSample {
  /** Upper bounds, ascending. */
  readonly bounds: readonly number[]
  /** Observations in each bucket alone, with one more for those above all bounds. */
  readonly buckets: readonly number[]
  readonly sum: number
}

/** Asked when someone looks; it costs nothing before. */
export type MetricSource = () => Iterable<MetricFamily>

/** Label sets of one family that are shown; what is above them is summed up in one. */
const SAMPLES_MAX = 500

/** Labels whose values nobody bounds: names that callers or operators choose. */
const UNBOUNDED_LABELS: readonly string[] = ['service', 'group', 'version', 'method', 'instance', 'queue']
const OTHER = 'OTHER'

/**
 * What this process measures, from whoever adds it. Families of the same name are shown as one, samples with the same
 * labels as their sum.
 */
export class Metrics {
  readonly #sources = new Set<MetricSource>()

  /** Returns what takes the source out again. */
  add(source: MetricSource): () => void {
    checkFunction('metrics', 'source', source)
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  collect(): readonly MetricFamily[] {
    const families = new Map<string, { family: MetricFamily; samples: Map<string, MetricSample> }>()
    for (const source of this.#sources)
      for (const family of source()) {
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
