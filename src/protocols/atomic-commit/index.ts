export type { AtomicCommit } from './atomic-commit.ts'
export { type CommitWrite, type Decision, type Enlisted, RECOVERED, type Vote } from './commit-types.ts'
export type {
  Branch,
  Coordinator,
  CoordinatorInput,
  CoordinatorOutput,
  CoordinatorStart,
  CoordinatorStatus,
  TransactionEnd,
} from './coordinator/coordinator.ts'
export {
  type DecisionEntry,
  DecisionLog,
  type DecisionOutput,
  encodeDecisionEntry,
} from './coordinator/decision-log.ts'
export { OPEN_TIMEOUT_REASON } from './coordinator/undecided-transactions.ts'
export { COMMIT_ERRORS, type CommitErrorCode } from './errors.ts'
export type { CommitMessage } from './messages.ts'
export type { CoordinatorOptions, ParticipantOptions } from './options.ts'
export type {
  Participant,
  ParticipantInput,
  ParticipantOutput,
  ParticipantStart,
  ParticipantStatus,
} from './participant/participant.ts'
export { coordinatorRecords, type RecordCodec } from './record-codec.ts'
export type { CoordinatorRecord, ParticipantRecord } from './records.ts'
export { renewed } from './renewed.ts'
export type { ThreePhaseMessage } from './three-phase/messages.ts'
export type { Termination } from './three-phase/termination.ts'
export { quorumOf } from './three-phase/termination.ts'
export { threePhaseCommit } from './three-phase/three-phase-commit.ts'
export {
  parseTransactionId,
  type TransactionId,
  type TransactionName,
  transactionId,
} from './transaction-id.ts'
export type { TwoPhaseMessage } from './two-phase/messages.ts'
export { twoPhaseCommit } from './two-phase/two-phase-commit.ts'
