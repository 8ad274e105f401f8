export {
  type AdminRequest,
  askInSession,
  askServer,
  type GroupReport,
  membersOf,
  type NodeName,
  type NodeReport,
  openPeerSession,
} from './admin.ts'
export type { ClusterConsensus, Membership } from './bootstrap.ts'
export { ClusterNode, type ClusterNodeSetup } from './cluster-node.ts'
export {
  type AdminOptions,
  type AdminSession,
  acceptAdminSession,
  openAdminSession,
} from './connection/admin-session.ts'
export type { PeerCredentials } from './connection/credentials.ts'
export type { NodeIdentity } from './connection/node-identity.ts'
export type { PeerOptions } from './connection/peer-options.ts'
export {
  type GroupListener,
  type PeerGroup,
  type PeerStatus,
  Peers,
  type PeersSetup,
} from './connection/peers.ts'
export type { TunnelledProtocol, Tunnels } from './connection/tunnels.ts'
export { type MessageCodec, networkPeers } from './group/network-group.ts'
export {
  collectReports,
  currentGroups,
  type MemberHealth,
  type MemberReports,
  membersHealth,
  quorumsWithout,
  type RemainingQuorum,
} from './health.ts'
export { storedGroups, storeGroups } from './optional/groups-file.ts'
