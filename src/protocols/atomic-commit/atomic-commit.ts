import type { Message } from '../consensus/index.ts'
import type { Coordinator, CoordinatorStart } from './coordinator/coordinator.ts'
import type { Participant, ParticipantStart } from './participant/participant.ts'

/**
 * An atomic commit protocol: the common interface of 2PC and 3PC. Coordinator and participant are pure state machines
 * that each handle many transactions. Inputs arrive through `step`, and effects leave through `out`, which is not kept
 * between steps.
 */
export interface AtomicCommit<M extends Message = Message> {
  readonly name: string
  coordinator(start: CoordinatorStart): Coordinator<M>
  participant(start: ParticipantStart): Participant<M>
}
