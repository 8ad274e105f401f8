export { isFenbuError } from '../platform/base/index.ts'
export { createBackup, restoreBackup, verifyBackup } from './backup/api.ts'
export type {
  BackupOptions,
  BackupProgress,
  BackupSummary,
  RestoreOptions,
  RestoreResult,
  VerifyOptions,
} from './backup/types.ts'
export type { ConnectionLimits } from './connection-limits.ts'
export type { CoordinationServerOptions } from './coordination/index.ts'
export type { ServerIdentity } from './directory/identity.ts'
export { type EmbeddedServer, startEmbedded } from './embedded-server.ts'
export type { ServerErrorCode } from './errors.ts'
export type { FenbuServer, ServerCertificates } from './fenbu-server.ts'
export type { ClusterOptions, ConsensusName } from './member/cluster-options.ts'
export type { ServerFeature, ServerOptions } from './options.ts'
export { startServer } from './start-server.ts'
