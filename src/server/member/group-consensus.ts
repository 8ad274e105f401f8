import { nodeRandom } from '../../platform/host/index.ts'
import type { LogOptions, Members, RecoveredState, ReplicatedLog } from '../../protocols/consensus/index.ts'
import type { ReplicaPeers } from '../cluster/index.ts'
import { type ClusterNode, networkPeers } from '../cluster/peers/index.ts'
import type { ConsensusName } from './cluster-options.ts'
import { CONSENSUS_PROTOCOLS } from './consensus-protocols.ts'

/** The replicated log of one replica group, and its connection to the other members. */
export interface GroupConsensus {
  readonly peers: ReplicaPeers
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
}

/**
 * Chooses the log and the peer message codec of a replica group. Every group of a server is created through it.
 *
 * `firstMembers` are the members of a group that has no stored state yet, and must be the same on all of them: the
 * cluster's initial members, or the current ones for a group that is created later. Without them the replica waits
 * until the group's leader adds it. With fixed members, every group has the cluster's initial members.
 */
export function groupConsensus(
  node: ClusterNode,
  firstMembers: Members | undefined,
  options: LogOptions = {},
): GroupConsensus {
  const id = node.peers.identity.nodeId
  const protocol = CONSENSUS_PROTOCOLS[node.consensus.name as ConsensusName]
  const setup = { id, options, firstMembers: protocol.hasFixedMembers ? node.firstMembers : firstMembers }
  return {
    peers: networkPeers(node.peers, protocol.codec),
    createLog: (recovered) => protocol.createLog({ ...setup, incarnation: newIncarnation() }, recovered),
  }
}

/** A random safe integer that identifies this run of the server. */
function newIncarnation(): number {
  return (nodeRandom.uint32() % 2 ** 21) * 2 ** 32 + nodeRandom.uint32()
}
