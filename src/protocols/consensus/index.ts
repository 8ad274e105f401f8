export { firstMismatch } from './common/entry-log.ts'
export type { FixedGroupSetup } from './common/fixed-group-state.ts'
export { HEARTBEATS_MIN, LOG_DEFAULTS, type LogOptions } from './common/log-options.ts'
export type { LogFingerprint } from './common/log-state.ts'
export { reachedByQuorum } from './common/quorum.ts'
export { CONSENSUS_ERRORS, type ConsensusErrorCode, consensusError } from './errors.ts'
export type { NodeId } from './members.ts'
export { type Member, type Members, NO_MEMBERS } from './members.ts'
export { decodeMembers, encodeMembers } from './members-codec.ts'
export { NOTHING_RECOVERED, type RecoveredState } from './recovered-state.ts'
export type {
  Entry,
  EntryType,
  Epoch,
  Instant,
  JournalWrite,
  LogIndex,
  LogInput,
  LogOutput,
  LogStatus,
  LogWrite,
  Message,
  ProposalEnd,
  ReplicatedLog,
  RequestId,
  SnapshotPosition,
  WriteId,
} from './replicated-log.ts'
export type { ReplicatedStateMachine, SnapshotCursor, SnapshotLoader } from './replicated-state-machine.ts'
