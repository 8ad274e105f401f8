import {
  type HistogramSample,
  type MetricFamily,
  type MetricSample,
  type MetricSource,
  Metrics,
} from './metrics.ts'

/**
 * Formats metrics, such as `client.metrics` and `server.metrics`, in the Prometheus text format. Use it to serve
 * `/metrics` yourself, with the content type `text/plain; version=0.0.4; charset=utf-8`.
 */
export function prometheusText(...sources: readonly MetricSource[]): string {
  const metrics = new Metrics()
  for (const source of sources) metrics.add(source)
  return expose(metrics.collect())
}

/** Writes metrics in the text format of Prometheus, version 0.0.4. */
export function expose(families: Iterable<MetricFamily>): string {
  let text = ''
  for (const { name, help, type, samples } of families) {
    text += `# HELP ${name} ${escaped(help)}\n# TYPE ${name} ${type}\n`
    for (const sample of samples) text += linesOf(name, sample)
  }
  return text
}

function linesOf(name: string, { labels, value, histogram }: MetricSample): string {
  if (histogram !== undefined) return histogramLines(name, labels, histogram)
  return `${name}${labelText(labels)} ${numberText(value ?? 0)}\n`
}

/** Prometheus buckets are cumulative: each counts all observations up to its bound. */
function histogramLines(
  name: string,
  labels: MetricSample['labels'],
  { bounds, buckets, sum }: HistogramSample,
): string {
  let text = ''
  let count = 0
  for (const [at, inBucket] of buckets.entries()) {
    count += inBucket
    const le = numberText(bounds[at] ?? Number.POSITIVE_INFINITY)
    text += `${name}_bucket${labelText({ ...labels, le })} ${count}\n`
  }
  return `${text}${name}_sum${labelText(labels)} ${numberText(sum)}\n${name}_count${labelText(labels)} ${count}\n`
}

function labelText(labels: MetricSample['labels']): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) => `${name}="${escaped(value).replaceAll('"', '\\"')}"`,
  )
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}

function numberText(value: number): string {
  if (Number.isFinite(value)) return String(value)
  return Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf'
}
