import type { RaftMessage } from '../../../../src/protocols/consensus/raft/index.ts'
import type { Frame } from '../../../simulator/index.ts'
import { explainTruncation } from '../log/log-view.ts'
import type { Remark } from '../scene.ts'
import type { RaftNodeView } from './raft-view.ts'

type Reason = Omit<Remark, 'node'>

/** Explains the decisions that the Raft cores made in a frame. It reports their outcomes, and decides nothing itself. */
export function explainRaft(before: readonly RaftNodeView[], frame: Frame<RaftNodeView>): Remark[] {
  const { events, nodes } = frame
  const refusals = events.flatMap((event): Remark[] => {
    if (event.type !== 'received') return []
    const { from: peer, to: node } = event
    const message = event.message as RaftMessage
    const response = events.find((other) => other.type === 'sent')?.message as RaftMessage | undefined
    const reason = refusal(message, nodes[node]!) ?? rejection(message, response, nodes[node]!)
    return reason
      ? [{ node, type: reason.type, values: { ...reason.values, peer, term: nodes[node]!.epoch } }]
      : []
  })
  const changes = nodes.flatMap((view, node) =>
    [roleChange(before[node]!, view), commit(before[node]!, view, nodes.length)].flatMap((reason) =>
      reason
        ? [{ node, type: reason.type, values: { ...reason.values, term: view.epoch, nodes: nodes.length } }]
        : [],
    ),
  )
  return [...changes, ...refusals, ...explainTruncation(before, frame)]
}

/** The reason why the core has ignored a request for its vote. */
function refusal(message: RaftMessage, { dropReason, votedFor, entries }: RaftNodeView): Reason | undefined {
  if (message.type !== 'RequestVote' && message.type !== 'PreVote') return undefined
  if (dropReason === 'already voted') return { type: 'alreadyVoted', values: { votedFor: votedFor! } }
  if (dropReason === 'leader is alive') return { type: 'leaderAlive', values: {} }
  if (dropReason !== 'candidate log is behind') return undefined
  const { index, epoch } = entries.at(-1)!
  return message.lastLogTerm === epoch
    ? { type: 'shorterLog', values: { theirs: message.lastLogIndex, own: index } }
    : { type: 'olderLog', values: { theirs: message.lastLogTerm, own: epoch } }
}

/** The reason for a negative response that the core sends. */
function rejection(
  request: RaftMessage,
  response: RaftMessage | undefined,
  { entries }: RaftNodeView,
): Reason | undefined {
  if (response?.type === 'StaleTerm') return { type: 'staleTerm', values: {} }
  if (request.type !== 'AppendEntries' || response?.type !== 'AppendEntriesReject') return undefined
  const { prevLogIndex: index, prevLogTerm: expected } = request
  const entry = entries[index - 1]
  return entry
    ? { type: 'mismatch', values: { index, own: entry.epoch, expected } }
    : { type: 'missing', values: { index } }
}

function roleChange(before: RaftNodeView, { role, epoch }: RaftNodeView): Reason | undefined {
  const isNewTerm = epoch > before.epoch
  if (role === 'candidate' && isNewTerm) return { type: 'campaigns', values: {} }
  // The vote that completes the majority has also ended the candidacy.
  if (role === 'leader' && before.role !== 'leader')
    return { type: 'elected', values: { votes: before.votes.length + 1 } }
  if (before.role !== 'leader' || role !== 'follower') return undefined
  return { type: isNewTerm ? 'deposed' : 'lostQuorum', values: {} }
}

/** A leader's commit, or the entry that it leaves uncommitted although a majority stores it (Raft paper §5.4.2). */
function commit(before: RaftNodeView, view: RaftNodeView, nodes: number): Reason | undefined {
  const { role, commitIndex, replicas, entries } = view
  if (role !== 'leader') return undefined
  if (commitIndex > before.commitIndex)
    return { type: 'commits', values: { index: commitIndex, replicas: replicas[commitIndex - 1]! } }
  const entry = entries.findLast((_, place) => replicas[place]! > nodes / 2)
  if (!entry || entry.index <= commitIndex) return undefined
  return { type: 'earlierTerm', values: { index: entry.index, own: entry.epoch } }
}
