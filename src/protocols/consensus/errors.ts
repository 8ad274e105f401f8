import {
  type ErrorDetails,
  type ErrorTable,
  errorFactory,
  type FenbuError,
} from '../../platform/base/index.ts'

export type ConsensusErrorCode = 'CONSENSUS_MESSAGE_INVALID' | 'CONSENSUS_STATE_UNREADABLE'

export const CONSENSUS_ERRORS: ErrorTable<ConsensusErrorCode> = {
  CONSENSUS_MESSAGE_INVALID: {
    outcome: 'not-executed',
    meaning: 'A peer sent bytes that are not a consensus message, or a message with impossible field values.',
    remedy: 'The message was dropped. Check that the peer is a fenbu server of a compatible version.',
  },
  CONSENSUS_STATE_UNREADABLE: {
    outcome: 'not-executed',
    meaning: 'A node cannot read its persisted consensus state, such as the current term and vote.',
    remedy:
      'Start the version that wrote the state. If that fails too, remove the node from the cluster and add it again.',
  },
}

export const consensusError: (
  code: ConsensusErrorCode,
  message: string,
  details?: ErrorDetails,
) => FenbuError<ConsensusErrorCode> = errorFactory(CONSENSUS_ERRORS)
