import type {
  Entry,
  LogOptions,
  Members,
  NodeId,
  RecoveredState,
  ReplicatedLog,
} from '../../protocols/consensus/index.ts'
import { encodeBallots, MultiPaxos, multiPaxosCodec } from '../../protocols/consensus/multi-paxos/index.ts'
import {
  decodeRaftMessage,
  encodeHardState,
  encodeRaftMessage,
  mayOvertake,
  Raft,
} from '../../protocols/consensus/raft/index.ts'
import { encodeZabEpochs, Zab, zabCodec } from '../../protocols/consensus/zab/index.ts'
import type { MessageCodec } from '../cluster/peers/index.ts'
import type { ConsensusName } from './cluster-options.ts'

interface LogSetup {
  readonly id: NodeId
  readonly incarnation: number
  /** Undefined only on Raft, for a node that waits to be added. */
  readonly firstMembers: Members | undefined
  readonly options?: LogOptions
}

/** The parts of a server that depend on the consensus protocol. */
export interface ConsensusProtocol {
  readonly hasFixedMembers: boolean
  readonly codec: MessageCodec
  createLog(setup: LogSetup, recovered: RecoveredState): ReplicatedLog
  /** The hard state of a restored group that begins after `entry`. Only Raft stores its members in it. */
  stateAfter(entry: Entry, members: Members): Uint8Array
}

/** The protocols that a cluster can run. Clusters on ZAB and Multi-Paxos are experimental. */
export const CONSENSUS_PROTOCOLS: Readonly<Record<ConsensusName, ConsensusProtocol>> = {
  raft: {
    hasFixedMembers: false,
    codec: { encode: encodeRaftMessage, decode: decodeRaftMessage, mayOvertake },
    createLog: ({ firstMembers, ...setup }, recovered) =>
      new Raft({ ...setup, ...(firstMembers && { firstMembers }) }, recovered),
    stateAfter: ({ epoch, index }, members) =>
      encodeHardState({ term: epoch, votedFor: undefined, committed: { index, members } }),
  },
  zab: {
    hasFixedMembers: true,
    codec: zabCodec,
    createLog: (setup, recovered) =>
      new Zab({ ...setup, members: setup.firstMembers?.voters ?? [] }, recovered),
    stateAfter: ({ epoch }) => encodeZabEpochs({ acceptedEpoch: epoch, currentEpoch: epoch }),
  },
  paxos: {
    hasFixedMembers: true,
    codec: multiPaxosCodec,
    createLog: (setup, recovered) =>
      new MultiPaxos({ ...setup, members: setup.firstMembers?.voters ?? [] }, recovered),
    // Ballot b opens epoch 2b, so every later ballot has a later epoch.
    stateAfter: ({ epoch }) => encodeBallots({ promised: Math.ceil(epoch / 2), lastTried: 0 }),
  },
}
