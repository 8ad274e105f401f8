export { CommandBatch, type ConnectCommand } from './commands.ts'
export { CoordinationMachine } from './machine.ts'
export type { CoordinationOutput, SessionRefusal, WriteRefusal } from './output.ts'
export { ClientConnection } from './serving/client-connection.ts'
export type { ClientLink } from './serving/client-link.ts'
export { Coordinator } from './serving/coordinator.ts'
export type { CoordinatorWorld } from './serving/coordinator-world.ts'
export type { DiskSpace, EnsembleMember, ServerFacts } from './serving/ensemble.ts'
export { type ServerReport, WORD_BYTES, wordAt } from './serving/four-letter-words.ts'
export type { EntryEnd, LogAccess } from './serving/log-access.ts'
export {
  COORDINATION_SERVER_DEFAULTS,
  type CoordinationServerOptions,
  resolveServerOptions,
} from './serving/options.ts'
export { SERVING_LEASE_MS } from './serving/serving-lease.ts'
