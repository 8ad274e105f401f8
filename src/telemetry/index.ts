export { failSpan } from './failed-span.ts'
export { inspected } from './inspected.ts'
export {
  type HistogramSample,
  type MetricFamily,
  type MetricSample,
  type MetricSource,
  Metrics,
} from './metrics.ts'
export { ObserverFailures } from './observer-failures.ts'
export { findOpenTelemetry, type OpenTelemetry, SDK } from './open-telemetry.ts'
export { expose, prometheusText } from './prometheus.ts'
