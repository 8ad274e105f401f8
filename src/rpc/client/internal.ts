// For `../telemetry`, which the client imports: these types must not come through `index.ts`.
export type { CallTrace, CallTraceAttempt } from './monitoring/call-trace.ts'
