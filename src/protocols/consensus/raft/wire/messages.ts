import type { CommonFields, MessageFrom } from '../../common/message-codec.ts'
import type { Members } from '../../members.ts'

/**
 * All Raft messages. The types, the codec, the fuzzer and the check of `docs/internals/raft.md` derive from this table.
 * `term` is the sender's current term.
 */
export const RAFT_MESSAGES = {
  /** Asks whether the receiver would vote for the sender in the next term (Raft thesis §9.6). */
  PreVote: { code: 1, fields: { term: 'counter', lastLogIndex: 'counter', lastLogTerm: 'counter' } },
  /** Positive response to PreVote. `term` is that of the request. */
  PreVoteGranted: { code: 2, fields: { term: 'counter' } },
  /**
   * Requests a vote (§3.4). The candidacy must be durable: a node that lost it in a crash, together with the end of its
   * log, could be elected by late votes. `isTransfer`: the election follows a TimeoutNow.
   */
  RequestVote: {
    code: 3,
    claim: 'durable',
    fields: { term: 'counter', lastLogIndex: 'counter', lastLogTerm: 'counter', isTransfer: 'flag' },
  },
  VoteGranted: { code: 4, claim: 'durable', fields: { term: 'counter' } },
  /** Response to a request of an earlier term; carries the current one. */
  StaleTerm: { code: 5, fields: { term: 'counter' } },
  /** Replicates entries (§3.5). Without entries it is a heartbeat. */
  AppendEntries: {
    code: 6,
    fields: {
      term: 'counter',
      prevLogIndex: 'counter',
      prevLogTerm: 'counter',
      leaderCommit: 'counter',
      /** Heartbeat round. Responses echo the highest round received, which confirms leadership for reads. */
      round: 'counter',
      entries: 'entries',
    },
  },
  /**
   * Response to AppendEntries while the entries are not durable yet. `leaseGrantMs` is always 0 and is
   * ignored, here and in AppendEntriesAck; the field is part of the wire format.
   */
  HeartbeatAck: { code: 7, fields: { term: 'counter', round: 'counter', leaseGrantMs: 'counter' } },
  /** Successful response to AppendEntries: the log matches the leader's up to `matchIndex`, durably. */
  AppendEntriesAck: {
    code: 8,
    claim: 'durable',
    fields: { term: 'counter', round: 'counter', leaseGrantMs: 'counter', matchIndex: 'counter' },
  },
  /** The consistency check failed at `prevLogIndex`. The logs may match up to `hintIndex`. */
  AppendEntriesReject: {
    code: 9,
    fields: {
      term: 'counter',
      round: 'counter',
      prevLogIndex: 'counter',
      hintIndex: 'counter',
      hintTerm: 'counter',
    },
  },
  /** Accompanies a snapshot (§5) with the last committed configuration, whose entry may be compacted. */
  InstallSnapshot: { code: 10, fields: { term: 'counter', membersIndex: 'counter', members: 'members' } },
  /** Leadership transfer: makes the receiver start an election at once (§3.10). */
  TimeoutNow: { code: 11, fields: { term: 'counter' } },
  /** Asks the leader for a read index (§6.4). `incarnation` and `batch` identify the request uniquely. */
  ReadIndex: { code: 12, fields: { term: 'counter', incarnation: 'counter', batch: 'counter' } },
  ReadIndexResponse: {
    code: 13,
    fields: { term: 'counter', incarnation: 'counter', batch: 'counter', readIndex: 'counter' },
  },
} as const

export type RaftMessageType = keyof typeof RAFT_MESSAGES

interface FieldValues extends CommonFields {
  /** As in `members-codec.ts`. */
  readonly members: Members
}

export type RaftMessageOf<Type extends RaftMessageType> = MessageFrom<
  Type,
  (typeof RAFT_MESSAGES)[Type],
  FieldValues
>

export type RaftMessage = { [Type in RaftMessageType]: RaftMessageOf<Type> }[RaftMessageType]

/**
 * True for a message that a host may send ahead of entries that wait for the network. Raft is safe in any order; the other
 * messages keep theirs because a follower rejects an AppendEntries that arrives before its predecessor, and must have the
 * leader's last commit index when it gets TimeoutNow.
 */
export function mayOvertake(message: RaftMessage): boolean {
  if (message.type === 'AppendEntries') return message.prevLogIndex === 0 && message.entries.length === 0
  return message.type !== 'TimeoutNow'
}
