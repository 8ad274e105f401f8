import type { Brand } from '../../platform/base/index.ts'
import type { Member, Members, NodeId } from './members.ts'

/** Position of an entry, counted from 1 without gaps. */
export type LogIndex = Brand<number, 'LogIndex'>
/**
 * The leadership period in which a value was first proposed: the entry's term in Raft. A later leader that re-proposes
 * the value keeps its epoch, so it is not a Paxos ballot.
 */
export type Epoch = Brand<number, 'Epoch'>
/** Identifies a proposal or read of this node. The host increments it and never reuses one. */
export type RequestId = Brand<number, 'RequestId'>
/** Identifies a `persist` call. The log increments it. */
export type WriteId = Brand<number, 'WriteId'>

/**
 * Only `data` entries reach the state machine. `members` holds an encoded configuration. `empty` is a no-op: a new
 * leader's first entry, or a filled gap.
 */
export type EntryType = 'data' | 'members' | 'empty'

/** One value in the log, with everything that applying it may depend on. */
export interface Entry {
  readonly type: EntryType
  readonly index: LogIndex
  readonly epoch: Epoch
  /** The leader's wall clock when it was proposed, for display only: it may jump. */
  readonly wallMs: number
  /**
   * Replicated time: the last replicated `leaseMs` plus the monotonic time since the leader was elected. It never
   * decreases.
   */
  readonly leaseMs: number
  readonly data: Uint8Array
}

/** The two clocks at the moment of an input. */
export interface Instant {
  readonly monotonicMs: number
  readonly wallMs: number
}

/** An atomic write to the log's storage. */
export interface LogWrite {
  readonly id: WriteId
  /** Term and vote (ballot, epoch) in the protocol's own encoding: one atomic record. */
  readonly hardState?: Uint8Array
  /** Entries above this index are truncated before `entries` are appended. */
  readonly truncateAfter?: LogIndex
  readonly entries: readonly Entry[]
  /** A change to the journal. It is atomic by itself, but a crash may keep it or the rest of the write alone. */
  readonly journal?: JournalWrite
}

/**
 * A change to the journal: a second, append-only sequence of records in the protocol's own encoding, numbered from 1.
 * It holds state that is too large for the hard state and is not written in the order of the log.
 */
export interface JournalWrite {
  readonly records: readonly Uint8Array[]
  /** Records up to this number are discarded. */
  readonly truncateUpTo?: number
}

/** A protocol message. `sendNow` does not accept one that acknowledges durable state. */
export interface Message {
  readonly type: string
  /** `durable` marks an acknowledgement of durable state: a vote, an AppendEntries ack, a Promise or an Accepted. */
  readonly claim?: 'durable'
}

/** The last entry that a snapshot holds. */
export interface SnapshotPosition {
  readonly index: LogIndex
  readonly epoch: Epoch
  readonly leaseMs: number
}

/** Outcome of a proposal. The three cases correspond to the `outcome` of errors. */
export type ProposalEnd =
  | { readonly type: 'committed'; readonly index: LogIndex }
  | { readonly type: 'rejected'; readonly reason: string }
  | { readonly type: 'unknown'; readonly reason: string }

export type LogInput<M extends Message> =
  | { readonly type: 'tick'; readonly now: Instant }
  | { readonly type: 'propose'; readonly id: RequestId; readonly now: Instant; readonly data: Uint8Array }
  | { readonly type: 'read'; readonly id: RequestId; readonly now: Instant }
  | { readonly type: 'written'; readonly id: WriteId }
  | { readonly type: 'message'; readonly from: NodeId; readonly now: Instant; readonly message: M }
  | { readonly type: 'entries-read'; readonly entries: readonly Entry[] }
  /** Completes like a proposal, once the new configuration is committed. Rejected during another membership change. */
  | {
      readonly type: 'change-members'
      readonly id: RequestId
      readonly now: Instant
      readonly voters: readonly Member[]
      readonly learners: readonly Member[]
    }
  /** Transfers leadership to a voter, if this node is the leader. */
  | { readonly type: 'transfer'; readonly to: NodeId; readonly now: Instant }
  /** The connection to a peer broke; recent messages may be lost. */
  | { readonly type: 'unreachable'; readonly peer: NodeId }
  /** A complete snapshot has been received and staged. The log calls `installSnapshot` if it wants to use it. */
  | {
      readonly type: 'snapshot-arrived'
      readonly from: NodeId
      readonly now: Instant
      readonly offer: M
      readonly snapshot: SnapshotPosition
    }
  /** The snapshot is durable and installed, and the previous log is discarded. */
  | { readonly type: 'snapshot-installed'; readonly snapshot: SnapshotPosition }
  /** A transfer started by `sendSnapshot` has succeeded or failed. */
  | { readonly type: 'snapshot-sent'; readonly to: NodeId }
  /** Entries up to this index have been compacted. */
  | { readonly type: 'entries-freed'; readonly upTo: LogIndex }

/**
 * The effects of a step. A server applies them to sockets and disks, the simulator to virtual ones, and a golden test
 * prints them. They must take effect in call order.
 */
export interface LogOutput<M extends Message> {
  /** Makes the write durable, then reports `written`. Writes complete in id order. */
  persist(write: LogWrite): void
  /** Sends a message that does not depend on a write in flight. */
  sendNow(to: NodeId, message: M & { readonly claim?: never }): void
  /**
   * Sends a message once the write is durable, or at once if it already is. The message must stay true whatever the log
   * does next; a protocol that cannot ensure this calls only after the write has completed.
   */
  sendAfter(write: WriteId, to: NodeId, claim: M): void
  /** Delivers committed entries: each once, in order, without gaps. */
  committed(entries: readonly Entry[]): void
  /** Reports the outcome of a local proposal, after `committed` has delivered its entry. */
  proposalEnded(id: RequestId, end: ProposalEnd): void
  /** A linearizable read of this node may be served once everything up to `index` is applied. */
  answerRead(id: RequestId, index: LogIndex): void
  /** Rejects a read. It may be retried on another node. */
  readRejected(id: RequestId, reason: string): void
  /**
   * Loads entries `[from, to]` from disk and reports `entries-read` with a non-empty prefix of them. Concurrent reads
   * are distinguished by their first index. No report is needed if the entries were compacted or truncated first.
   */
  readLog(from: LogIndex, to: LogIndex): void
  /** Sends the newest snapshot with this message to a peer that is behind the log, then reports `snapshot-sent`. */
  sendSnapshot(to: NodeId, offer: M): void
  /**
   * Replaces the whole log with the staged snapshot, after all earlier writes, then reports `snapshot-installed`.
   * Called only in the step in which the snapshot arrives.
   */
  installSnapshot(snapshot: SnapshotPosition): void
  /**
   * Reports the members to connect to: in the first step, when a new member's entry is appended, and when a removal is
   * committed.
   */
  membersChanged(members: Members): void
  /** Reports an ignored input. `reason` is a fixed string, suitable as a counter name. */
  dropped(reason: string): void
  /** Reports an event for logs and golden tests. */
  trace(event: string): void
}

/** The effects that involve no other node. */
export type LocalOutput = Omit<LogOutput<Message>, 'sendNow' | 'sendAfter' | 'sendSnapshot'>

export interface LogStatus {
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner'
  readonly leader: NodeId | undefined
  readonly epoch: Epoch
  readonly lastIndex: LogIndex
  readonly commitIndex: LogIndex
  readonly members: Members
}

/**
 * An agreed sequence of entries: the common interface of Raft, Multi-Paxos, ZAB and the single-node log. It is a pure
 * state machine: inputs arrive through `step`, and effects leave through `out`, which is not kept between steps.
 *
 * Primary order (O1): if a leader proposed a before b and b is delivered, a was delivered before it; and no entry of a
 * lower epoch follows one of a higher. After a restart, the log is rebuilt from its persisted state and redelivers the
 * entries after the last snapshot.
 */
export interface ReplicatedLog<M extends Message = Message> {
  step(input: LogInput<M>, out: LogOutput<M>): void
  status(): LogStatus
}
