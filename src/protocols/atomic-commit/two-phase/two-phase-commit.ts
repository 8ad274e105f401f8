import type { AtomicCommit } from '../atomic-commit.ts'
import { startCoordinator } from '../coordinator/coordinator-base.ts'
import { startParticipant } from '../participant/participant-base.ts'
import { TwoPhaseCoordinator } from './coordinator.ts'
import type { TwoPhaseMessage } from './messages.ts'
import { TwoPhaseParticipant } from './participant.ts'

/**
 * Two-phase commit with presumed abort, the protocol used in production. It blocks while the coordinator's log is
 * unavailable.
 */
export const twoPhaseCommit: AtomicCommit<TwoPhaseMessage> = {
  name: '2pc',
  coordinator: (start) => new TwoPhaseCoordinator(startCoordinator(start)),
  participant: (start) => new TwoPhaseParticipant(startParticipant(start)),
}
