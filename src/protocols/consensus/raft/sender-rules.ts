import type { NodeId } from '../members.ts'
import type { NodeState } from './node-state.ts'
import type { RaftMessage } from './wire/messages.ts'

/** Terms never decrease, so one unverified message may advance the term by at most this much. */
const TERMS_AHEAD_MAX = 2 ** 16

/**
 * The reason to distrust a valid message from this sender, or undefined if there is none (ADR 0130). `inLease`: the
 * receiver leads or has a live leader.
 */
export function senderProblem(
  from: NodeId,
  message: RaftMessage,
  state: NodeState,
  inLease: boolean,
): string | undefined {
  // A stale message changes nothing. A joining node knows neither the members nor their term.
  if (message.term < state.term || state.members.voters.length === 0) return undefined
  const isFarAhead = message.term - state.term > TERMS_AHEAD_MAX
  if (from !== state.leader && !state.configuration.knows(from))
    return isFarAhead ? 'a non-member too many terms ahead' : nonMemberProblem(message, inLease)
  // Without PreVote, a partitioned member does raise its term without bound.
  if (!isFarAhead || !state.options.preVote) return undefined
  return inLease || !showsElection(message) ? 'a member too many terms ahead' : undefined
}

/** A non-member may have joined while this node was away, and may now lead or need its vote (Raft thesis §4.1). */
function nonMemberProblem({ type }: RaftMessage, inLease: boolean): string | undefined {
  switch (type) {
    case 'AppendEntries':
    case 'InstallSnapshot':
    case 'PreVote':
    case 'RequestVote':
      return inLease ? 'a non-member, while the leader is alive' : undefined
    case 'ReadIndex':
    case 'TimeoutNow':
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
  if (message.type === 'AppendEntries' || message.type === 'InstallSnapshot') return true
  return 'lastLogTerm' in message && message.term - message.lastLogTerm <= TERMS_AHEAD_MAX
}
