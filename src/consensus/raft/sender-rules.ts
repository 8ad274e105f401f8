import type { NodeId } from '../replicated-log.ts'
import type { RaftMessage } from './messages.ts'
import type { NodeState } from './node-state.ts'

/** A term is never taken back, so nobody's bare word may use up more of them. */
const TERMS_AHEAD_MAX = 2 ** 16

/**
 * Why a message that could be true is not believed of this sender; undefined if it is (ADR 0130). `isLoyal`: the reader
 * leads, or has a leader that is well.
 */
export function objectionToSender(
  from: NodeId,
  message: RaftMessage,
  state: NodeState,
  isLoyal: boolean,
): string | undefined {
  // What is outdated changes nothing. A newcomer knows neither the members nor how far they have come.
  if (message.term < state.term || state.members.voters.length === 0) return undefined
  const isFarAhead = message.term - state.term > TERMS_AHEAD_MAX
  if (from !== state.leader && !state.configuration.knows(from))
    return isFarAhead ? 'a stranger too many terms ahead' : objectionToStranger(message, isLoyal)
  // Without pre-votes a member that is cut off does count up without end.
  if (!isFarAhead || !state.options.preVote) return undefined
  return isLoyal || !showsElection(message) ? 'a member too many terms ahead' : undefined
}

/** It may have joined while this node was away, and lead by now or need its vote (Raft thesis §4.1). */
function objectionToStranger({ type }: RaftMessage, isLoyal: boolean): string | undefined {
  switch (type) {
    case 'append':
    case 'snapshot-offer':
    case 'pre-vote-request':
    case 'vote-request':
      return isLoyal ? 'a stranger, while the leader is well' : undefined
    case 'read-request':
    case 'timeout-now':
      return 'request of a stranger'
    default:
      return 'answer of a stranger'
  }
}

/** Whether a majority has elected somebody in about that term: its sender, or the author of its last entry. */
function showsElection(message: RaftMessage): boolean {
  if (message.type === 'append' || message.type === 'snapshot-offer') return true
  return 'lastEpoch' in message && message.term - message.lastEpoch <= TERMS_AHEAD_MAX
}
