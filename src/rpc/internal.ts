// Exports for other modules of fenbu. Not part of the public API. Loads neither the client nor the server.

export {
  type AmbientCall,
  ambientCall,
  backInCall,
  type CurrentCall,
  currentCall,
  outsideCalls,
  runningCall,
} from './call-context.ts'
export type { CallSummary } from './core/index.ts'
export { rpcError, STATISTICS_SERVICE } from './core/shared.ts'
export { withCertificates } from './provider-tls.ts'
export type { RecentStatistics } from './server/built-in/statistics.ts'
export { allValues } from './server/schema/observable-stream.ts'
export { destroyNodeStream, iteratorOf } from './transport/stream-kinds.ts'
