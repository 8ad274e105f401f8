import type { RaftMessage, RaftMessageOf } from './messages.ts'

/** Limits that no real cluster reaches. Larger values would bring the receiver's counters close to overflow. */
const TERM_MAX = 2 ** 47
const LEASE_MS_MAX = 2 ** 47

/**
 * Stateless validation: the reason why a message is impossible, or undefined if it is valid. It must catch everything
 * from a faulty or hostile peer that would otherwise fail an assertion.
 */
export function messageProblem(message: RaftMessage): string | undefined {
  const isBeforeFirstTerm = message.type === 'PreVote' || message.type === 'PreVoteGranted'
  if (message.term === 0 && !isBeforeFirstTerm) return 'term 0 has no leader and no votes'
  if (message.term > TERM_MAX) return 'a term above the limit'
  switch (message.type) {
    case 'AppendEntries':
      return appendEntriesProblem(message)
    case 'RequestVote':
    case 'PreVote':
      return positionProblem(message.lastLogIndex, message.lastLogTerm, message.term)
    case 'AppendEntriesReject':
      return message.hintIndex > message.prevLogIndex ? 'a hint beyond the rejected index' : undefined
    case 'InstallSnapshot':
      return message.members.voters.length === 0 ? 'a snapshot of a group without voters' : undefined
    default:
      return undefined
  }
}

function appendEntriesProblem({
  term,
  prevLogIndex,
  prevLogTerm,
  entries,
}: RaftMessageOf<'AppendEntries'>): string | undefined {
  let epoch = Math.max(prevLogTerm, 1)
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!
    if (entry.index !== prevLogIndex + 1 + i) return 'entries with a gap'
    if (entry.epoch < epoch) return 'entries whose terms decrease'
    if (entry.leaseMs > LEASE_MS_MAX) return 'a leaseMs above the limit'
    epoch = entry.epoch
  }
  return epoch > term
    ? 'entries of a later term than their sender'
    : positionProblem(prevLogIndex, prevLogTerm, term)
}

function positionProblem(index: number, epoch: number, term: number): string | undefined {
  if ((index === 0) !== (epoch === 0)) return 'an entry without a term'
  return epoch > term ? 'an entry of a later term than its sender' : undefined
}
