export { isFenbuError } from '../platform/base/index.ts'
export { createBackup, restoreBackup, restoreData, verifyBackup } from './backup/api.ts'
export type {
  BackupOptions,
  BackupProgress,
  BackupSummary,
  RestoreOptions,
  RestoreResult,
  VerifyOptions,
} from './backup/types.ts'
export type { ClusterOptions, ConsensusName } from './cluster-options.ts'
export type { ConnectionLimits } from './connection-limits.ts'
export type { CoordinationServerOptions } from './coordination/index.ts'
export { type EmbeddedServer, startEmbedded } from './embedded-server.ts'
export { SERVER_ERRORS, type ServerErrorCode } from './errors.ts'
export type { FenbuServer, ServerCertificates } from './fenbu-server.ts'
export type { ServerIdentity } from './identity.ts'
export { SERVER_DEFAULTS, type ServerFeature, type ServerOptions } from './options.ts'
export { startServer } from './start-server.ts'
