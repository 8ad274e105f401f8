import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type ClusterErrorCode =
  | 'CLUSTER_REJECTED'
  | 'CLUSTER_NO_LEADER'
  | 'CLUSTER_UNKNOWN'
  | 'CLUSTER_OVERLOADED'
  | 'CLUSTER_FAILED'
  | 'CLUSTER_CLOSED'
  | 'CLUSTER_STATE_DIFFERS'
  | 'CLUSTER_LOG_MISSING'
  | 'CLUSTER_GROUPS_CORRUPT'
  | 'CLUSTER_PROTOCOL_VIOLATION'
  | 'CLUSTER_VERSION_MISMATCH'
  | 'CLUSTER_UNAUTHENTICATED'
  | 'CLUSTER_FOREIGN'
  | 'CLUSTER_NOT_JOINED'
  | 'CLUSTER_NODE_REMOVED'
  | 'CLUSTER_NODE_REPLACED'
  | 'CLUSTER_NODE_DUPLICATED'
  | 'CLUSTER_DATA_OLDER'
  | 'CLUSTER_MISCONFIGURED'
  | 'CLUSTER_CONSENSUS_DIFFERS'
  | 'CLUSTER_MEMBERS_FIXED'
  | 'CLUSTER_REFUSED'

/** Errors of replicas, and of connections between the nodes of a cluster. */
export const CLUSTER_ERRORS: ErrorTable<ClusterErrorCode> = {
  CLUSTER_REJECTED: {
    outcome: 'not-executed',
    meaning: 'A proposal or a read was rejected before it had any effect.',
    remedy: 'Retry, at the leader if the message names one.',
  },
  CLUSTER_NO_LEADER: {
    outcome: 'not-executed',
    meaning: 'The group has no leader, or this node cannot reach it.',
    remedy: 'Retry. A new leader is normally elected within a second if a majority of the members is up.',
  },
  CLUSTER_UNKNOWN: {
    outcome: 'unknown',
    meaning: 'A proposal was submitted, and this node cannot determine whether it was committed.',
    remedy: 'Read the state before proposing again, unless the operation is idempotent.',
  },
  CLUSTER_OVERLOADED: {
    outcome: 'not-executed',
    meaning: 'The proposals that wait for the disk exceed maxUnwrittenBytes.',
    remedy:
      'Reduce the number of concurrent writes, or use a faster disk. If you create the replica yourself, you can raise maxUnwrittenBytes.',
  },
  CLUSTER_FAILED: {
    outcome: 'unknown',
    meaning: 'The replica stopped because its disk failed or an entry could not be applied.',
    remedy: 'See the cause and restart the node. If it fails again at the same entry, report a bug.',
  },
  CLUSTER_CLOSED: {
    outcome: 'not-executed',
    meaning: 'The replica was closed by this process.',
    remedy: 'Do not use it after close().',
  },
  CLUSTER_STATE_DIFFERS: {
    outcome: 'not-executed',
    meaning:
      'The digest of the state differs from the one recorded in its snapshot, or from that of the other members.',
    remedy: 'Restore the data directory from a backup, or run the version that wrote it. Then report a bug.',
  },
  CLUSTER_LOG_MISSING: {
    outcome: 'not-executed',
    meaning:
      'The log is empty or starts after the end of the snapshot: part of the data directory is missing.',
    remedy: 'Restore the whole directory from one backup, or rejoin the cluster with an empty directory.',
  },
  CLUSTER_GROUPS_CORRUPT: {
    outcome: 'not-executed',
    meaning: "`groups.json` in a member's data directory is damaged, or was written by a newer version.",
    remedy: 'Copy the file from another member, or restore it from a backup.',
  },
  CLUSTER_PROTOCOL_VIOLATION: {
    outcome: 'not-executed',
    meaning: 'A peer sent data that violates the cluster protocol. Its connection was closed.',
    remedy: 'Check that only cluster members connect to this port with the cluster protocol.',
  },
  CLUSTER_VERSION_MISMATCH: {
    outcome: 'not-executed',
    meaning: 'Two nodes have no version of the peer protocol in common.',
    remedy:
      'Run the same version of fenbu on both. Only consecutive releases work together; an upgrade from an older one needs a stop.',
  },
  CLUSTER_UNAUTHENTICATED: {
    outcome: 'not-executed',
    meaning: 'A node failed to authenticate as a member of the cluster.',
    remedy:
      'Give all members the same secret (`--users` or `--cluster-secret-file`), or certificates from one CA that carry the configured certificateName (`--cluster-certificate-name`).',
  },
  CLUSTER_FOREIGN: {
    outcome: 'not-executed',
    meaning: 'Two nodes belong to different clusters.',
    remedy: 'Check the addresses, and whether the data directories of two clusters were mixed.',
  },
  CLUSTER_NOT_JOINED: {
    outcome: 'not-executed',
    meaning:
      'A server with an empty data directory was contacted as a member before it had learned of its membership.',
    remedy: 'No action is needed: the server polls the others and joins within a second.',
  },
  CLUSTER_NODE_REMOVED: {
    outcome: 'not-executed',
    meaning: 'A node that was removed from the cluster tried to connect, and has not been added again.',
    remedy: 'Start the server with an empty data directory, then add it with fenbu cluster add.',
  },
  CLUSTER_NODE_REPLACED: {
    outcome: 'not-executed',
    meaning:
      "A different node answers at a member's address: the member's data directory was lost or replaced.",
    remedy: 'Start the server with its original data directory, or remove the member and add the new node.',
  },
  CLUSTER_NODE_DUPLICATED: {
    outcome: 'not-executed',
    meaning: 'Two running servers have the same identity: a data directory was copied.',
    remedy: 'Stop one of them and give it an empty directory.',
  },
  CLUSTER_DATA_OLDER: {
    outcome: 'not-executed',
    meaning:
      'A node restarted with older data than it had before, so it may have lost votes and acknowledged entries. It does not start on that directory again.',
    remedy:
      'Remove the node from the cluster, empty its data directory and add it again. It catches up from the others.',
  },
  CLUSTER_MISCONFIGURED: {
    outcome: 'not-executed',
    meaning:
      'The servers that should form a cluster have different member lists, or data of different clusters.',
    remedy: 'Give all servers the same list of addresses, and each its own data directory.',
  },
  CLUSTER_CONSENSUS_DIFFERS: {
    outcome: 'not-executed',
    meaning: 'Two servers that should belong to one cluster run different consensus protocols.',
    remedy:
      'Start all members with the same --consensus. The protocol of an existing cluster cannot be changed.',
  },
  CLUSTER_MEMBERS_FIXED: {
    outcome: 'not-executed',
    meaning: 'A member was to be added, removed or replaced in a cluster that runs ZAB or Multi-Paxos.',
    remedy:
      'Restore all members from a backup, with the new list of addresses. Only Raft changes its members.',
  },
  CLUSTER_REFUSED: {
    outcome: 'not-executed',
    meaning:
      'A peer of a newer version rejected this node with an error code that this version does not know.',
    remedy: 'See the message for the reason.',
  },
}

export const clusterError: (
  code: ClusterErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<ClusterErrorCode> = errorFactory(CLUSTER_ERRORS)
