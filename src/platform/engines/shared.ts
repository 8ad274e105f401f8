// For an engine of another module. An entry point loads this only together with a client.
export { withAccessReason } from './access-reason.ts'
export { ConnectionLog } from './connection-log.ts'
export { healthOf } from './engine.ts'
export { ReplicaBackoff } from './replica-backoff.ts'
