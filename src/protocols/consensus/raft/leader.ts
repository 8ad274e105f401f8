import { assert } from '../../../platform/base/index.ts'
import { entryBytes } from '../common/entry-log.ts'
import type { About } from '../common/log-state.ts'
import { rejectProposal } from '../common/proposals.ts'
import { ReadBatches } from '../common/read-batches.ts'
import type { NodeId } from '../members.ts'
import { encodeMembers } from '../members-codec.ts'
import type { Entry, EntryType, Epoch, LogIndex, RequestId } from '../replicated-log.ts'
import type { MembersTarget } from './membership/members-change.ts'
import { MembersChanger } from './membership/members-changer.ts'
import type { NodeState, RaftOutput } from './node-state.ts'
import type { Progress } from './progress.ts'
import { type AppendEntriesResponse, Replication } from './replication.ts'

/** A batch of reads on a follower. */
interface RemoteReads {
  readonly from: NodeId
  readonly incarnation: number
  readonly batch: number
}

interface Transfer {
  readonly to: NodeId
  readonly sinceMs: number
}

/**
 * The leader's state for one term. The node steps down on a higher term, or when `stepDownReason` is set.
 *
 * Invariants:
 * - the node has durably voted for itself in this term;
 * - its log only grows (Leader Append-Only, Raft thesis figure 3.2);
 * - it appends a configuration only when the previous one and an entry of its own term are committed.
 */
export class Leader {
  readonly #state: NodeState
  readonly replication: Replication
  #members: MembersChanger
  #reads: ReadBatches<RequestId | RemoteReads>
  /**
   * Index of the term's no-op entry. The leader knows the commit index only once this entry is committed (Raft thesis
   * §3.6.2, §6.4).
   */
  #firstIndex: number
  #leaseMsBefore: number
  #sinceMs: number
  #transfer: Transfer | undefined
  #stepDownReason: string | undefined

  constructor(state: NodeState, replication: Replication = new Replication(state)) {
    this.#state = state
    this.replication = replication
    this.#members = new MembersChanger(state, replication)
    this.#reads = new ReadBatches()
    this.#firstIndex = state.log.lastIndex + 1
    this.#leaseMsBefore = state.log.lastLeaseMs
    this.#sinceMs = state.clock.monotonicMs
  }

  /** The reason why the leader must step down, if any. */
  get stepDownReason(): string | undefined {
    return this.#stepDownReason
  }

  start(out: RaftOutput): void {
    assert(this.#state.votedFor === this.#state.id, 'a leader has voted for itself')
    this.#state.proposals.abandonTruncated(this.#state.log, out)
    this.#append('empty', new Uint8Array(0))
    this.replication.heartbeat(out)
  }

  tick(out: RaftOutput): void {
    const { clock, options } = this.#state
    this.replication.repeatRound(out)
    if (clock.monotonicMs - this.replication.heartbeatSentMs >= options.heartbeatMs) this.#heartbeat(out)
    this.replication.self.lastAckMs = clock.awakeMs
    // Check quorum (§6.2): the majority may have elected another leader that this node cannot reach.
    if (clock.awakeMs - this.replication.reached(lastAckMs) >= options.electionTimeoutMs)
      this.#stepDownReason = 'lost quorum'
    if (this.#transfer && clock.awakeMs - this.#transfer.sinceMs >= options.electionTimeoutMs) {
      out.trace(`leadership transfer to ${this.#transfer.to} timed out`)
      this.#transfer = undefined
    }
    this.#members.watch(out)
    this.#changeMembers(out)
  }

  propose(id: RequestId, data: Uint8Array, out: RaftOutput): void {
    const { proposals, options } = this.#state
    if (this.#transfer) rejectProposal(id, `leadership is being transferred to ${this.#transfer.to}`, out)
    else if (!proposals.isEmpty && proposals.bytes + entryBytes({ data }) > options.maxUncommittedBytes)
      rejectProposal(id, `${proposals.bytes} bytes are still uncommitted (maxUncommittedBytes)`, out)
    else {
      proposals.add(id, this.#append('data', data))
      this.replication.replicate(out)
    }
  }

  /** The leader writes in parallel with its followers, and counts itself once its write is durable (§10.2.1). */
  written(out: RaftOutput): void {
    const { self } = this.replication
    const { durableIndex } = this.#state.log
    if (durableIndex === self.matchIndex) return
    assert(durableIndex > self.matchIndex, 'a leader does not truncate its log')
    self.matchIndex = durableIndex
    this.#commit(out)
  }

  answered(from: NodeId, answer: AppendEntriesResponse, out: RaftOutput): void {
    const peer = this.replication.answered(from, answer, out)
    if (!peer) return
    if (answer.type === 'AppendEntriesAck') {
      this.#commit(out)
      if (this.#transfer?.to === from) this.#sendTimeoutNow(peer, out)
    }
    this.replication.sendPending(peer, out)
    this.#confirm(out)
  }

  /** Serves a read after a majority has acknowledged a heartbeat (ReadIndex, §6.4). */
  read(read: RequestId | RemoteReads, out: RaftOutput): void {
    if (this.#reads.size >= this.#state.options.maxWaitingReads) {
      if (typeof read === 'number') out.readRejected(read, 'too many pending reads')
      else out.dropped('too many pending reads')
    } else {
      this.#reads.add(read)
      this.#requestReadIndex(out)
    }
  }

  changeMembers(id: RequestId, target: MembersTarget, out: RaftOutput): void {
    // Until the leader has committed an entry of its term, two changes could commit with disjoint majorities (Ongaro
    // 2015).
    if (!this.#isEstablished) rejectProposal(id, 'the leader has not committed an entry in its term yet', out)
    else if (this.#transfer)
      rejectProposal(id, `leadership is being transferred to ${this.#transfer.to}`, out)
    else {
      this.#members.begin(id, target, out)
      this.#changeMembers(out)
    }
  }

  /** Leadership transfer (§3.10): rejects proposals until `to` has caught up, then sends it TimeoutNow. */
  transfer(to: NodeId, out: RaftOutput): void {
    const peer = this.replication.peer(to)
    if (!peer || !this.#state.configuration.isVoter(to)) out.dropped('transfer target is not a voter')
    else if (this.#transfer) out.dropped('transfer already in progress')
    else {
      this.#transfer = { to, sinceMs: this.#state.clock.awakeMs }
      this.#sendTimeoutNow(peer, out)
    }
  }

  /** Rejects pending reads. Proposals stay pending: the next leader commits or overwrites them. */
  stepDown(out: RaftOutput): void {
    for (const read of this.#reads.takeAll())
      if (typeof read === 'number') out.readRejected(read, 'the leader changed')
    this.#members.stepDown(out)
  }

  fingerprint(about: About): string {
    if (this.#transfer) about(this.#transfer.to, 'takes over')
    const reads = this.#reads.fingerprint((read) => {
      if (typeof read === 'number') return String(read)
      about(read.from, `reads ${read.incarnation} ${read.batch}`)
      return ''
    })
    return `${this.replication.fingerprint(about)}|${this.#members.fingerprint()}|${reads}`
  }

  clone(state: NodeState): Leader {
    const copy = new Leader(state, this.replication.clone(state))
    copy.#members = this.#members.clone(state, copy.replication)
    copy.#reads = this.#reads.clone()
    copy.#firstIndex = this.#firstIndex
    copy.#leaseMsBefore = this.#leaseMsBefore
    copy.#sinceMs = this.#sinceMs
    copy.#transfer = this.#transfer
    copy.#stepDownReason = this.#stepDownReason
    return copy
  }

  get #isEstablished(): boolean {
    return this.#state.commitIndex >= this.#firstIndex
  }

  #append(type: EntryType, data: Uint8Array): Entry {
    const { clock, log, term } = this.#state
    const entry: Entry = {
      type,
      index: (log.lastIndex + 1) as LogIndex,
      epoch: term as Epoch,
      wallMs: Math.max(0, Math.floor(clock.wallMs)),
      leaseMs: this.#leaseMsBefore + Math.floor(clock.monotonicMs - this.#sinceMs),
      data,
    }
    this.#state.append(entry)
    return entry
  }

  /**
   * Advances the commit index. Entries of earlier terms commit only through a later entry of the current term (§3.6.2).
   */
  #commit(out: RaftOutput): void {
    const { configuration, log, term, commitIndex } = this.#state
    const index = this.replication.reached(matchIndex)
    if (index <= commitIndex || log.epochAt(index) !== term) return
    const { committed } = configuration
    this.#state.commitTo(index)
    this.replication.replicate(out)
    if (configuration.committed !== committed) {
      this.replication.notifyRemoved(out)
      this.replication.updatePeers(log.lastIndex)
    }
    this.#changeMembers(out)
    this.#requestReadIndex(out)
  }

  #changeMembers(out: RaftOutput): void {
    const { configuration, id } = this.#state
    if (!this.#isEstablished || this.#transfer) return
    const next = this.#members.next()
    if (next) {
      assert(configuration.isCommitted, 'one configuration is uncommitted at a time')
      this.#members.appended(next, this.#append('members', encodeMembers(next)))
      this.replication.updatePeers(this.#state.log.lastIndex)
      this.replication.replicate(out)
    } else if (configuration.isCommitted && !configuration.isVoter(id)) this.#leave(out)
  }

  /**
   * Steps down after the leader's own removal is committed (§4.2.2). TimeoutNow to the most up-to-date voter saves an
   * election timeout.
   */
  #leave(out: RaftOutput): void {
    const [successor] = this.replication.voters().sort((one, other) => other.matchIndex - one.matchIndex)
    if (successor) out.sendNow(successor.id, { type: 'TimeoutNow', term: this.#state.term })
    this.#stepDownReason = 'removed from the configuration'
  }

  #sendTimeoutNow(peer: Progress, out: RaftOutput): void {
    if (peer.matchIndex < this.#state.log.lastIndex) return
    out.sendNow(peer.id, { type: 'TimeoutNow', term: this.#state.term })
  }

  #requestReadIndex(out: RaftOutput): void {
    if (this.#reads.isDue && this.#isEstablished) this.#heartbeat(out)
  }

  /** The waiting reads join every round, so that on a slow link they do not wait for the pending one to return. */
  #heartbeat(out: RaftOutput): void {
    this.replication.heartbeat(out)
    if (!this.#reads.hasWaiting || !this.#isEstablished) return
    this.#reads.request(this.replication.round, this.#state.commitIndex)
    this.#confirm(out)
  }

  /** Serves reads once a majority has acknowledged a heartbeat round: no other leader existed when it was sent. */
  #confirm(out: RaftOutput): void {
    if (this.#reads.requestId === undefined) return
    for (const { reads, readIndex } of this.#reads.takeUpTo(this.replication.reached(round)))
      for (const read of reads) this.#answer(read, readIndex, out)
    this.#requestReadIndex(out)
  }

  #answer(read: RequestId | RemoteReads, readIndex: number, out: RaftOutput): void {
    if (typeof read === 'number') out.answerRead(read, readIndex as LogIndex)
    else {
      const { from, incarnation, batch } = read
      out.sendNow(from, { type: 'ReadIndexResponse', term: this.#state.term, incarnation, batch, readIndex })
    }
  }
}

const matchIndex = (member: Progress): number => member.matchIndex
const lastAckMs = (member: Progress): number => member.lastAckMs
const round = (member: Progress): number => member.round
