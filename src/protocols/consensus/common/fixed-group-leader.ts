import type { NodeId } from '../members.ts'
import type { Entry, EntryType, Epoch, LogIndex, LogOutput, Message, RequestId } from '../replicated-log.ts'
import { entryBytes } from './entry-log.ts'
import type { FixedGroupState } from './fixed-group-state.ts'
import type { ReadRequest } from './follower-reads.ts'
import { reachedByQuorum } from './quorum.ts'
import { ReadBatches } from './read-batches.ts'

/** A batch of reads on a follower. */
export interface RemoteReads extends ReadRequest {
  readonly from: NodeId
}

/** A member's last response: the highest heartbeat round that it echoed, and the time in `awakeMs`. */
interface Contact {
  round: number
  lastMs: number
}

/**
 * The duties of a leader that the ZAB and Paxos papers leave to the implementation: heartbeats, stepping down without a
 * quorum, linearizable reads, admission of proposals and leadership transfer.
 */
export abstract class FixedGroupLeader<M extends Message, State extends FixedGroupState> {
  protected readonly state: State
  /** The reason why the leader must step down, if any. */
  stepDownReason: string | undefined
  /** By rank. */
  readonly #contacts: readonly Contact[]
  readonly #reads: ReadBatches<RequestId | RemoteReads>
  #round = 0
  #heartbeatSentMs = Number.NEGATIVE_INFINITY
  #transfer: { readonly to: NodeId; readonly sinceMs: number } | undefined
  /** Replicated time at monotonic time 0. */
  #leaseOffsetMs = 0

  constructor(state: State, original?: FixedGroupLeader<M, State>) {
    this.state = state
    if (!original) {
      this.#contacts = state.group.ids.map(() => ({ round: 0, lastMs: state.clock.awakeMs }))
      this.#reads = new ReadBatches()
      return
    }
    this.stepDownReason = original.stepDownReason
    this.#contacts = original.#contacts.map((contact) => ({ ...contact }))
    this.#reads = original.#reads.clone()
    this.#round = original.#round
    this.#heartbeatSentMs = original.#heartbeatSentMs
    this.#transfer = original.#transfer
    this.#leaseOffsetMs = original.#leaseOffsetMs
  }

  /** True once the commit index covers everything that earlier leaders committed. */
  abstract get isEstablished(): boolean
  protected abstract sendHeartbeats(round: number, out: LogOutput<M>): void
  protected abstract sendReadIndex(reads: RemoteReads, readIndex: number, out: LogOutput<M>): void
  /** Hands the leadership to `to` if it has caught up. */
  protected abstract handOver(to: NodeId, out: LogOutput<M>): void

  tick(out: LogOutput<M>): void {
    const { id, clock, options } = this.state
    if (clock.monotonicMs - this.#heartbeatSentMs >= options.heartbeatMs) this.#heartbeat(out)
    this.contacted(id)
    // The majority may have elected another leader that this node cannot reach.
    if (clock.awakeMs - reachedByQuorum([this.#contacts], lastMs) >= options.electionTimeoutMs)
      this.stepDownReason = 'lost quorum'
    if (this.#transfer && clock.awakeMs - this.#transfer.sinceMs >= options.electionTimeoutMs) {
      out.trace(`leadership transfer to ${this.#transfer.to} timed out`)
      this.#transfer = undefined
    }
  }

  /** Serves a read once a majority has answered a later heartbeat: no other leader existed when that was sent. */
  read(read: RequestId | RemoteReads, out: LogOutput<M>): void {
    if (this.#reads.size < this.state.options.maxWaitingReads) {
      this.#reads.add(read)
      this.requestReadIndex(out)
    } else if (typeof read === 'number') out.readRejected(read, 'too many pending reads')
    else out.dropped('too many pending reads')
  }

  /** Handles a member's answer to a heartbeat. */
  heartbeatAnswered(from: NodeId, round: number, out: LogOutput<M>): void {
    if (round > this.#round) {
      out.dropped('response to an unsent request')
      return
    }
    const contact = this.contacted(from)
    contact.round = Math.max(contact.round, round)
    if (this.#reads.requestId === undefined) return
    for (const { reads, readIndex } of this.#reads.takeUpTo(reachedByQuorum([this.#contacts], roundOf)))
      for (const read of reads)
        if (typeof read === 'number') out.answerRead(read, readIndex as LogIndex)
        else this.sendReadIndex(read, readIndex, out)
    this.requestReadIndex(out)
  }

  /** Rejects proposals until `to` has taken over, or for an election timeout. */
  transfer(to: NodeId, out: LogOutput<M>): void {
    if (!this.state.group.others.includes(to)) out.dropped('transfer target is not a voter')
    else if (this.#transfer) out.dropped('transfer already in progress')
    else {
      this.#transfer = { to, sinceMs: this.state.clock.awakeMs }
      this.handOver(to, out)
    }
  }

  /** Rejects pending reads. Proposals stay pending: the next leader decides them. */
  stepDown(out: LogOutput<M>): void {
    for (const read of this.#reads.takeAll())
      if (typeof read === 'number') out.readRejected(read, 'the leader changed')
  }

  fingerprint(): string {
    const reads = this.#reads.fingerprint((read) =>
      typeof read === 'number' ? `${read}` : `${read.from}/${read.batch}`,
    )
    return `${this.#contacts.map(roundOf)} ${this.#transfer?.to} ${reads}`
  }

  /** The target of the leadership transfer in progress. */
  protected get successor(): NodeId | undefined {
    return this.#transfer?.to
  }

  protected contacted(from: NodeId): Contact {
    const contact = this.#contacts[this.state.group.ids.indexOf(from)]!
    contact.lastMs = this.state.clock.awakeMs
    return contact
  }

  /** The reason for rejecting a proposal now, if any. */
  protected refusal(data: Uint8Array): string | undefined {
    const { proposals, options } = this.state
    if (this.#transfer) return `leadership is being transferred to ${this.#transfer.to}`
    if (!proposals.isEmpty && proposals.bytes + entryBytes({ data }) > options.maxUncommittedBytes)
      return `${proposals.bytes} bytes are still uncommitted (maxUncommittedBytes)`
    return undefined
  }

  /** Lets the replicated time of new entries continue from `leaseMs`. */
  protected resumeTime(leaseMs: number): void {
    this.#leaseOffsetMs = leaseMs - Math.floor(this.state.clock.monotonicMs)
  }

  protected newEntry(type: EntryType, index: number, epoch: number, data: Uint8Array): Entry {
    const { clock } = this.state
    return {
      type,
      index: index as LogIndex,
      epoch: epoch as Epoch,
      wallMs: Math.max(0, Math.floor(clock.wallMs)),
      leaseMs: this.#leaseOffsetMs + Math.floor(clock.monotonicMs),
      data,
    }
  }

  /** Starts a heartbeat round for the waiting reads, unless one is pending. */
  protected requestReadIndex(out: LogOutput<M>): void {
    if (this.#reads.isDue && this.isEstablished) this.#heartbeat(out)
  }

  /** The waiting reads join every round, so that on a slow link they do not wait for the pending one to return. */
  #heartbeat(out: LogOutput<M>): void {
    if (this.#reads.hasWaiting && this.isEstablished)
      this.#reads.request(this.#round + 1, this.state.commitIndex)
    this.#heartbeatSentMs = this.state.clock.monotonicMs
    this.sendHeartbeats(++this.#round, out)
    this.heartbeatAnswered(this.state.id, this.#round, out)
  }
}

const lastMs = (contact: Contact): number => contact.lastMs
const roundOf = (contact: Contact): number => contact.round
