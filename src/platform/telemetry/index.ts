export { ConnectionLog } from './connection-log.ts'
export { guardListeners } from './guarded-signal.ts'
export { inspected } from './inspected.ts'
export { isLogging, type LogRecord, log, warn, warnAtStart } from './log.ts'
export { loggable } from './loggable.ts'
export { type Logger, useLogger } from './logger.ts'
export {
  type HistogramSample,
  METRIC_SOURCE,
  type MetricFamily,
  type MetricSample,
  type MetricSource,
  Metrics,
} from './metrics.ts'
export { isObservable, type Observable, warningOfObservables } from './observable-warning.ts'
export { expose, prometheusText } from './prometheus.ts'
export { TaskLog } from './task-log.ts'
export { callOrThrowLater, ObserverHook, UserHook } from './user-hook.ts'
export { visitConverted, warnOfLostMessage, warnOfValue } from './value-warnings.ts'
