export { describedWithStack } from './error-detail.ts'
export { gauge, type Sample } from './gauge.ts'
export { guardListeners } from './guarded-signal.ts'
export {
  isLogging,
  type LogRecord,
  log,
  logOrWarn,
  warn,
  warnAtStart,
  warnOfDrainTimeout,
  warnOfHook,
  warnOfUnfinishedWork,
  warnUnlessLogging,
} from './log.ts'
export { loggable } from './loggable.ts'
export { type Logger, useDefaultLogger, useLogger } from './logger.ts'
export {
  type HistogramSample,
  METRIC_SOURCE,
  type MetricFamily,
  type MetricSample,
  type MetricSource,
  Metrics,
} from './metrics.ts'
export { OverloadWarning } from './overload-warning.ts'
export { expose, prometheusText } from './prometheus.ts'
export { TaskLog } from './task-log.ts'
export { callOrThrowLater, ObserverHook, UserHook } from './user-hook.ts'
export type { WarningType } from './warning-types.ts'
