import type { RaftMessage, RaftMessageOf } from './messages.ts'

/** Limits that no real cluster reaches. Larger values would bring the receiver's counters close to overflow. */
const TERM_MAX = 2 ** 47
const LEASE_MS_MAX = 2 ** 47

/**
 * Stateless validation: the reason why a message is impossible, or undefined if it is valid. It must catch everything
 * from a faulty or hostile peer that would otherwise fail an assertion.
 */
export function objectionTo(message: RaftMessage): string | undefined {
  const isBeforeFirstTerm = message.type === 'pre-vote-request' || message.type === 'pre-vote-granted'
  if (message.term === 0 && !isBeforeFirstTerm) return 'term 0 has no leader and no votes'
  if (message.term > TERM_MAX) return 'a term above the limit'
  switch (message.type) {
    case 'append':
      return objectionToAppend(message)
    case 'vote-request':
    case 'pre-vote-request':
      return objectionToPosition(message.lastIndex, message.lastEpoch, message.term)
    case 'append-refused':
      return message.hintIndex > message.prevIndex ? 'a hint beyond the rejected index' : undefined
    case 'snapshot-offer':
      return message.members.voters.length === 0 ? 'a snapshot of a group without voters' : undefined
    default:
      return undefined
  }
}

function objectionToAppend({
  term,
  prevIndex,
  prevEpoch,
  entries,
}: RaftMessageOf<'append'>): string | undefined {
  let epoch = Math.max(prevEpoch, 1)
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!
    if (entry.index !== prevIndex + 1 + i) return 'entries with a gap'
    if (entry.epoch < epoch) return 'entries whose terms decrease'
    if (entry.leaseMs > LEASE_MS_MAX) return 'a leaseMs above the limit'
    epoch = entry.epoch
  }
  return epoch > term
    ? 'entries of a later term than their sender'
    : objectionToPosition(prevIndex, prevEpoch, term)
}

function objectionToPosition(index: number, epoch: number, term: number): string | undefined {
  if ((index === 0) !== (epoch === 0)) return 'an entry without a term'
  return epoch > term ? 'an entry of a later term than its sender' : undefined
}
