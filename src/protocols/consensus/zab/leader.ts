import { assert } from '../../../platform/base/index.ts'
import { FixedGroupLeader, type RemoteReads } from '../common/fixed-group-leader.ts'
import { rejectProposal } from '../common/proposals.ts'
import { reachedByQuorum } from '../common/quorum.ts'
import type { NodeId } from '../members.ts'
import type { Entry, EntryType, RequestId } from '../replicated-log.ts'
import type { EpochPhase } from './follower.ts'
import { FollowerHandler } from './follower-handler.ts'
import type { ZabMessage, ZabMessageOf } from './messages.ts'
import type { ZabOutput, ZabState } from './zab-state.ts'
import { compareHistories } from './zxid.ts'

export type FollowerMessage = ZabMessageOf<'ACKEPOCH' | 'ACKLD' | 'ACK' | 'PONG' | 'SYNC'>

/** Election timeouts within which discovery must end, before the backoff. */
const DISCOVERY_TIMEOUTS = 2

/**
 * The leader's side of one epoch. The node is a prospective leader during discovery and synchronization, and is
 * established once a quorum has acknowledged NEWLEADER.
 *
 * Invariants:
 * - the phases follow each other, and the epoch is chosen once;
 * - the leader broadcasts only when it is established and its epoch is current.
 */
export class Leader extends FixedGroupLeader<ZabMessage, ZabState> {
  readonly handlers: readonly FollowerHandler[]
  #phase: EpochPhase = 'discovery'
  /** The new epoch, or 0 until a quorum has sent CEPOCH. */
  #epoch = 0
  #highestAccepted: number
  /** Followers that have sent CEPOCH, and wait for NEWEPOCH. */
  #joined: readonly NodeId[] = []
  /** Followers that have sent CEPOCH at any time, less those with a more recent history. */
  #eligible: readonly NodeId[] = []
  /** Followers that have accepted the epoch from this leader and from no other. */
  #promised: readonly NodeId[] = []
  /** End of the initial history, which the leader had when it was elected. */
  readonly #historyEnd: number
  readonly #sinceMs: number

  constructor(state: ZabState, original?: Leader) {
    super(state, original)
    this.handlers = state.group.others.map((id, at) => new FollowerHandler(state, id, original?.handlers[at]))
    this.#highestAccepted = original ? original.#highestAccepted : state.acceptedEpoch
    this.#historyEnd = original ? original.#historyEnd : state.log.lastIndex
    this.#sinceMs = original ? original.#sinceMs : state.clock.awakeMs
    if (!original) return
    this.#phase = original.#phase
    this.#epoch = original.#epoch
    this.#joined = original.#joined
    this.#eligible = original.#eligible
    this.#promised = original.#promised
  }

  get phase(): EpochPhase {
    return this.#phase
  }

  get epoch(): number {
    return this.#epoch
  }

  get isEstablished(): boolean {
    return this.#phase === 'broadcast'
  }

  override tick(out: ZabOutput): void {
    const { clock, options, backoffFactor } = this.state
    super.tick(out)
    if (
      this.#phase === 'discovery' &&
      clock.awakeMs - this.#sinceMs >= backoffFactor * DISCOVERY_TIMEOUTS * options.electionTimeoutMs
    )
      this.stepDownReason = 'no quorum accepted the epoch'
  }

  /** Handles CEPOCH, in any phase. */
  join(from: NodeId, acceptedEpoch: number): void {
    this.contacted(from)
    // Such a follower could never join. The next epoch will be above the one that it has accepted.
    if (this.#epoch > 0 && acceptedEpoch > this.#epoch)
      this.stepDownReason = `${from} has accepted a later epoch`
    this.#highestAccepted = Math.max(this.#highestAccepted, acceptedEpoch)
    if (!this.#joined.includes(from)) this.#joined = [...this.#joined, from]
    if (this.#phase === 'discovery' && !this.#eligible.includes(from))
      this.#eligible = [...this.#eligible, from]
  }

  /** Handles a message of this epoch. */
  receive(from: NodeId, message: FollowerMessage, out: ZabOutput): void {
    const handler = this.handler(from)!
    this.contacted(from)
    if (message.type === 'ACKEPOCH') this.#epochAcknowledged(handler, message, out)
    else if (message.type === 'PONG') this.heartbeatAnswered(from, message.round, out)
    else if (this.#phase === 'discovery') out.dropped('response to an unsent request')
    else if (message.type === 'SYNC')
      this.read({ from, incarnation: message.incarnation, batch: message.batch }, out)
    else this.#acknowledged(handler, message, out)
  }

  propose(id: RequestId, data: Uint8Array, out: ZabOutput): void {
    const refusal = this.refusal(data)
    if (refusal) rejectProposal(id, refusal, out)
    else this.state.proposals.add(id, this.#broadcast('data', data, out))
  }

  /** Takes the steps that were waiting for a quorum or for the leader's own disk. */
  flush(out: ZabOutput): void {
    if (this.#epoch === 0) this.#chooseEpoch()
    if (this.#epoch === 0 || this.stepDownReason !== undefined) return
    if (this.#joined.length > 0) this.#sendNewEpoch(out)
    if (this.#phase === 'discovery') this.#endDiscovery(out)
    if (this.#phase === 'synchronization') this.#establish(out)
  }

  /** Commits what a quorum has stored in this epoch. The leader counts itself once its own write is durable. */
  commit(out: ZabOutput): void {
    if (!this.isEstablished) return
    const index = this.#storedByQuorum()
    if (index <= this.state.commitIndex) return
    this.state.commitTo(index)
    this.sendPending(out)
  }

  sendPending(out: ZabOutput): void {
    for (const handler of this.handlers) handler.sendPending(out)
  }

  handler(id: NodeId): FollowerHandler | undefined {
    return this.handlers.find((handler) => handler.id === id)
  }

  override fingerprint(): string {
    const followers = [this.#joined, this.#eligible, this.#promised]
    const discovery = [this.#highestAccepted, ...followers.map((ids) => ids.toSorted())].join('/')
    const handlers = this.handlers.map((handler) => handler.fingerprint()).join('/')
    return `${this.#phase} ${this.#epoch} ${discovery} ${handlers} ${super.fingerprint()}`
  }

  protected sendHeartbeats(round: number, out: ZabOutput): void {
    if (this.#epoch === 0) return
    const { log, commitIndex } = this.state
    for (const { id } of this.handlers)
      out.sendNow(id, { type: 'PING', epoch: this.#epoch, round, lastIndex: log.lastIndex, commitIndex })
  }

  protected sendReadIndex(
    { from, incarnation, batch }: RemoteReads,
    readIndex: number,
    out: ZabOutput,
  ): void {
    out.sendNow(from, { type: 'SYNCED', epoch: this.#epoch, incarnation, batch, readIndex })
  }

  protected handOver(to: NodeId, out: ZabOutput): void {
    if (this.handler(to)!.matchIndex === this.state.log.lastIndex)
      out.sendNow(to, { type: 'TRANSFER', epoch: this.#epoch })
  }

  /** Discovery: the new epoch is above every epoch that a quorum has accepted. */
  #chooseEpoch(): void {
    if (this.#joined.length + 1 < this.state.group.quorum) return
    assert(this.#epoch === 0, 'a leader chooses one epoch')
    this.#epoch = this.#highestAccepted + 1
    this.state.acceptEpoch(this.#epoch)
  }

  /** The epoch is durable before it is sent, so that this node never proposes it again after a crash. */
  #sendNewEpoch(out: ZabOutput): void {
    const { isHardStateDurable, written } = this.state
    if (!isHardStateDurable) return
    for (const to of this.#joined)
      out.sendAfter(written, to, { type: 'NEWEPOCH', claim: 'durable', epoch: this.#epoch })
    this.#joined = []
  }

  #epochAcknowledged(handler: FollowerHandler, ack: ZabMessageOf<'ACKEPOCH'>, out: ZabOutput): void {
    const { isNew, currentEpoch, history } = ack
    if (this.#phase !== 'discovery')
      handler.synchronize(history, Math.max(this.#historyEnd, this.state.commitIndex), out)
    else if (compareHistories({ currentEpoch, lastZxid: history.at(-1)! }, this.state) > 0)
      this.#exclude(handler.id)
    else {
      handler.history = history
      if (isNew && !this.#promised.includes(handler.id)) this.#promised = [...this.#promised, handler.id]
    }
  }

  /**
   * Leaves a follower with a more recent history out of discovery, as if its ACKEPOCH were late. The paper's leader
   * would fetch that history. This one gives up if it needs the follower for a quorum, and the election finds it.
   */
  #exclude(id: NodeId): void {
    this.#eligible = this.#eligible.filter((other) => other !== id)
    if (this.#eligible.length + 1 < this.state.group.quorum)
      this.stepDownReason = `${id} has a more recent history`
  }

  /** Once a quorum rejects earlier epochs and has no more recent history, the leader's holds every committed transaction. */
  #endDiscovery(out: ZabOutput): void {
    const { group, isHardStateDurable } = this.state
    if (!isHardStateDurable || this.#promised.length + 1 < group.quorum) return
    this.#phase = 'synchronization'
    this.#eligible = []
    this.state.enterAcceptedEpoch()
    for (const handler of this.handlers) {
      if (handler.history) handler.synchronize(handler.history, this.#historyEnd, out)
      handler.history = undefined
    }
  }

  #acknowledged(handler: FollowerHandler, ack: ZabMessageOf<'ACKLD' | 'ACK'>, out: ZabOutput): void {
    if (ack.index > this.state.log.lastIndex) {
      out.dropped('response to an unsent request')
      return
    }
    handler.acknowledged(ack.index)
    if (ack.type === 'ACKLD' || ack.currentEpoch === this.#epoch)
      handler.matchIndex = Math.max(handler.matchIndex, ack.index)
    if (ack.type === 'ACKLD' && this.isEstablished) handler.sendUpToDate(out)
    this.commit(out)
    handler.sendPending(out)
    if (this.successor === handler.id) this.handOver(handler.id, out)
  }

  /** Synchronization ends when a quorum has stored the initial history and the epoch, which commits that history. */
  #establish(out: ZabOutput): void {
    const { state } = this
    if (!state.isHardStateDurable || this.#storedByQuorum() < this.#historyEnd) return
    out.trace(`becomes leader in epoch ${this.#epoch}`)
    this.#phase = 'broadcast'
    state.leader = state.id
    state.commitTo(this.#historyEnd)
    state.proposals.abandonTruncated(state.log, out)
    this.resumeTime(state.log.lastLeaseMs)
    for (const handler of this.handlers) if (handler.matchIndex >= 0) handler.sendUpToDate(out)
    // ZAB needs no such transaction. It shows every state machine that the earlier epochs have ended.
    this.#broadcast('empty', new Uint8Array(0), out)
    this.requestReadIndex(out)
  }

  #broadcast(type: EntryType, data: Uint8Array, out: ZabOutput): Entry {
    assert(
      this.isEstablished && this.state.currentEpoch === this.#epoch,
      'only an established leader broadcasts',
    )
    const { log } = this.state
    const entry = this.newEntry(type, log.lastIndex + 1, this.#epoch, data)
    log.append(entry)
    this.sendPending(out)
    return entry
  }

  /** The highest index that a quorum has stored in this epoch, or -1. */
  #storedByQuorum(): number {
    const stored = [this.state.log.durableIndex]
    for (const handler of this.handlers) stored.push(handler.matchIndex)
    return reachedByQuorum([stored], identity)
  }
}

const identity = (index: number): number => index
