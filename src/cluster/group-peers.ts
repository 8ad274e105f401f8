import type { Clock, Timers } from '../base/index.ts'
import type {
  LogInput,
  Member,
  Message,
  NodeId,
  ProposalEnd,
  SnapshotPosition,
  WriteId,
} from '../consensus/index.ts'
import type { SnapshotArrival, SnapshotStore } from '../storage/index.ts'

/**
 * What a member may ask of the replica that leads. `tell`: something that the leader's host should know, and that is in no
 * log. `members`: as entries hold them, nobody outgoing.
 */
export type LeaderCommand =
  | { readonly type: 'propose'; readonly data: Uint8Array }
  | { readonly type: 'report'; readonly data: Uint8Array }
  | { readonly type: 'change'; readonly members: Uint8Array }
  | { readonly type: 'transfer'; readonly to: string }

/**
 * A leader takes it in this epoch only. So whoever asked knows, once a later epoch has begun, that it will not be taken any
 * more, wherever it lies about.
 */
export type LeaderRequest = LeaderCommand & { readonly epoch: number }

/** A snapshot of a peer that is here as a whole, aside. */
export interface ArrivedSnapshot {
  readonly from: NodeId
  readonly position: SnapshotPosition
  readonly arrival: SnapshotArrival
  /** What the log of the sender said of it. */
  readonly offer: Message
}

/** The replica, as its peers see it. */
export interface GroupOwner {
  input(
    input: Extract<LogInput<Message>, { readonly type: 'message' | 'unreachable' | 'snapshot-sent' }>,
  ): void
  request(request: LeaderRequest, ended: (end: ProposalEnd) => void): void
  snapshotArrived(snapshot: ArrivedSnapshot): void
  leader(): NodeId | undefined
  /** Counts something that a peer sent and that was not taken. */
  dropped(reason: string): void
  fail(error: unknown): void
}

export interface GroupSetup {
  readonly name: string
  /** Of the machine; the others are told. */
  readonly level: number
  readonly snapshots: SnapshotStore
  readonly world: { readonly clock: Clock; readonly timers: Timers }
  readonly owner: GroupOwner
}

/** The other nodes of one group, as its replica sees them. */
export interface GroupPeers {
  readonly self: NodeId
  /** Whom to connect to. */
  members(members: readonly Member[]): void
  /** Whether messages get through to a peer, as far as anybody knows. */
  isReachable(peer: NodeId): boolean
  /** What is sent may be lost: logs send again. */
  sendNow(to: NodeId, message: Message): void
  /** Sends once the write is durable. */
  sendAfter(write: WriteId, to: NodeId, ack: Message): void
  written(write: WriteId): void
  /** Ends with the input `snapshot-sent`. */
  sendSnapshot(to: NodeId, offer: Message): void
  /**
   * Asks the leader, once: it is never asked again by itself. `ended` hears `unknown` if the answer is lost; false if
   * nothing was sent.
   */
  forward(leader: NodeId, request: LeaderRequest, ended: (end: ProposalEnd) => void): boolean
  /** Called before entries are applied: the member that last asked for one, whose client may wait, hears of the commit now. */
  applying(): void
  /** Called after each applied entry. */
  applied(index: number, digest: () => number): void
  /** The level that all members support; undefined while one has not said. */
  commonLevel(): number | undefined
  /** Why the state of this node is not to be trusted any more. */
  divergence(): string | undefined
  close(): Promise<void>
}

/** Brings a replica together with the others of its group. `networkPeers` of `cluster/peers` makes one. */
export interface ReplicaPeers {
  join(setup: GroupSetup): GroupPeers
}
