export { inspected } from './inspected.ts'
export {
  type HistogramSample,
  type MetricFamily,
  type MetricSample,
  type MetricSource,
  Metrics,
} from './metrics.ts'
export { ObserverFailures } from './observer-failures.ts'
export { expose, prometheusText } from './prometheus.ts'
