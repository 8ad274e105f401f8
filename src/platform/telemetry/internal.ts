// These declarations name `@opentelemetry/api`, an optional peer. Public types reach index.ts, so it must not export them.
export { failSpan } from './failed-span.ts'
export { findOpenTelemetry, type OpenTelemetry, SDK } from './open-telemetry.ts'
