import type { NodeId } from '../replicated-log.ts'
import type { RaftMessage } from './messages.ts'
import type { NodeState } from './node-state.ts'

/** Terms never decrease, so one unverified message may advance the term by at most this much. */
const TERMS_AHEAD_MAX = 2 ** 16

/**
 * The reason to distrust a valid message from this sender, or undefined if there is none (ADR 0130). `inLease`: the
 * receiver leads or has a live leader.
 */
export function objectionToSender(
  from: NodeId,
  message: RaftMessage,
  state: NodeState,
  isLoyal: boolean,
): string | undefined {
  // A stale message changes nothing. A joining node knows neither the members nor their term.
  if (message.term < state.term || state.members.voters.length === 0) return undefined
  const isFarAhead = message.term - state.term > TERMS_AHEAD_MAX
  if (from !== state.leader && !state.configuration.knows(from))
    return isFarAhead ? 'a non-member too many terms ahead' : objectionToStranger(message, isLoyal)
  // Without PreVote, a partitioned member does raise its term without bound.
  if (!isFarAhead || !state.options.preVote) return undefined
  return isLoyal || !showsElection(message) ? 'a member too many terms ahead' : undefined
}

/** A non-member may have joined while this node was away, and may now lead or need its vote (Raft thesis §4.1). */
function objectionToStranger({ type }: RaftMessage, isLoyal: boolean): string | undefined {
  switch (type) {
    case 'append':
    case 'snapshot-offer':
    case 'pre-vote-request':
    case 'vote-request':
      return isLoyal ? 'a non-member, while the leader is alive' : undefined
    case 'read-request':
    case 'timeout-now':
      return 'request from a non-member'
    default:
      return 'response from a non-member'
  }
}

/**
 * True if the message shows that a leader was elected near its term: the sender, or the creator of the sender's last
 * entry.
 */
function showsElection(message: RaftMessage): boolean {
  if (message.type === 'append' || message.type === 'snapshot-offer') return true
  return 'lastEpoch' in message && message.term - message.lastEpoch <= TERMS_AHEAD_MAX
}
