// The interfaces between a replica and the other members of its group. `peers/` implements them over TCP.
import type { Clock, Timers } from '../../platform/base/index.ts'
import type {
  LogInput,
  Member,
  Message,
  NodeId,
  ProposalEnd,
  SnapshotPosition,
  WriteId,
} from '../../protocols/consensus/index.ts'
import type { SnapshotArrival, SnapshotStore } from '../storage/internal.ts'

/**
 * A command that any member may send to the leader. `report` carries data for the leader's host that is not logged.
 * `members` is encoded as in a log entry, with no outgoing voters.
 */
export type LeaderCommand =
  | { readonly type: 'propose'; readonly data: Uint8Array }
  | { readonly type: 'report'; readonly data: Uint8Array }
  | { readonly type: 'change'; readonly members: Uint8Array }
  | { readonly type: 'transfer'; readonly to: string }

/**
 * A command that the leader accepts in this epoch only. Once a later epoch has begun, the sender knows that a delayed
 * copy can no longer take effect.
 */
export type LeaderRequest = LeaderCommand & { readonly epoch: number }

/** A snapshot that was received completely from a peer, in a temporary file. */
export interface ArrivedSnapshot {
  readonly from: NodeId
  readonly position: SnapshotPosition
  readonly arrival: SnapshotArrival
  /** The message of the sender's log that accompanies the snapshot. */
  readonly offer: Message
  /** Called once the snapshot is installed or discarded. */
  readonly release?: (() => void) | undefined
}

/** The import of one received snapshot that refers to data outside its file. */
export interface SnapshotImport {
  /**
   * Copies the data that a chunk refers to from the sender, and returns the chunk with references to the copies. Called
   * for each chunk in order. Rejects with `CLUSTER_…` if the sender fails, which makes it send a snapshot again.
   */
  convert(chunk: Uint8Array): Promise<Uint8Array>
  /** Makes the copies durable. */
  sync(): Promise<void>
  /** Frees the copies, unless a loaded state uses them by now. */
  release(): void
}

/** Starts the import of the snapshot of entry `index`. */
export type SnapshotImporter = (from: NodeId, index: number) => SnapshotImport

/** The replica's callbacks for its peers. */
export interface GroupOwner {
  input(
    input: Extract<LogInput<Message>, { readonly type: 'message' | 'unreachable' | 'snapshot-sent' }>,
  ): void
  request(request: LeaderRequest, ended: (end: ProposalEnd) => void): void
  snapshotArrived(snapshot: ArrivedSnapshot): void
  leader(): NodeId | undefined
  /** Counts a message from a peer that was dropped. */
  dropped(reason: string): void
  fail(error: unknown): void
}

export interface GroupSetup {
  readonly name: string
  /** Feature level of the state machine, announced to the other members. */
  readonly level: number
  readonly snapshots: SnapshotStore
  readonly world: { readonly clock: Clock; readonly timers: Timers }
  readonly owner: GroupOwner
  readonly importSnapshot?: SnapshotImporter | undefined
}

/** A replica's access to the other nodes of its group. */
export interface GroupPeers {
  readonly self: NodeId
  /** Sets the members to connect to. */
  members(members: readonly Member[]): void
  /** True if the connection to the peer is believed to be up. */
  isReachable(peer: NodeId): boolean
  /** Tells the other members that a sync of this node has not returned. Called at every tick while that lasts. */
  announceStall(): void
  /** True while the peer announces a stall. */
  isStalled(peer: NodeId): boolean
  /** Sends a message, which may be lost. The replicated log retransmits. */
  sendNow(to: NodeId, message: Message): void
  /** Sends once the write is durable. */
  sendAfter(write: WriteId, to: NodeId, ack: Message): void
  written(write: WriteId): void
  /** Sends the latest snapshot. The input `snapshot-sent` reports the end of the transfer. */
  sendSnapshot(to: NodeId, offer: Message): void
  /**
   * Forwards a request to the leader, with no retry. `ended` receives `unknown` if the response is lost. Returns false
   * if nothing was sent.
   */
  forward(leader: NodeId, request: LeaderRequest, ended: (end: ProposalEnd) => void): boolean
  /**
   * Called before entries are applied. Flushes the commit index to the member that proposed last, whose client may be
   * waiting.
   */
  applying(): void
  /** Called after each applied entry. */
  applied(index: number, digest: () => number): void
  /** The highest feature level that all members support. Undefined until each has announced its own. */
  commonLevel(): number | undefined
  /** A description of how this node's state has diverged from the others, if it has. */
  divergence(): string | undefined
  close(): Promise<void>
}

/** Connects a replica to its group. Created by `networkPeers` of `cluster/peers`. */
export interface ReplicaPeers {
  join(setup: GroupSetup): GroupPeers
}
