export { CLUSTER_ERRORS, type ClusterErrorCode, clusterError } from './errors.ts'
export type { GroupOwner, GroupPeers, GroupSetup, ReplicaPeers, SnapshotImport } from './group-peers.ts'
export type { ProposalListener } from './proposals.ts'
export { loadSnapshot } from './recovery.ts'
export { Replica, type ReplicaSetup } from './replica.ts'
export { REPLICA_DEFAULTS, type ReplicaOptions } from './replica-options.ts'
export {
  checkRestoredGroup,
  type GroupRestoreSetup,
  restoreGroup,
  type StoredGroup,
} from './restore-group.ts'
