export {
  type App,
  type AppCertificates,
  type AppHealth,
  type AppStatus,
  type AppTransactionsOptions,
  type CloseOnSignalOptions,
  type ConnectOptions,
  type ConnectTargets,
  connect,
  type HealthOptions,
  type ShutdownOptions,
  type TargetTls,
} from './app/index.ts'
export { FenbuError, isFenbuError, type Outcome } from './platform/base/index.ts'
export type { TlsOptions } from './platform/host/index.ts'
export { type Logger, type LogRecord, useLogger } from './platform/telemetry/index.ts'
