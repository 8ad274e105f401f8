import { assert } from '../../../platform/base/index.ts'
import type { NodeId } from '../members.ts'
import type { SnapshotPosition } from '../replicated-log.ts'
import type { ZabMessageOf } from './messages.ts'
import type { ZabOutput, ZabState } from './zab-state.ts'
import { describeHistory } from './zxid.ts'

/** The phases of an epoch, after the election. */
export type EpochPhase = 'discovery' | 'synchronization' | 'broadcast'

export type LeaderMessage = ZabMessageOf<
  'DIFF' | 'TRUNC' | 'NEWLEADER' | 'UPTODATE' | 'PROPOSE' | 'COMMIT' | 'PING'
>

/** Heartbeat intervals without progress after which a follower repeats its CEPOCH or ACKEPOCH. */
const RETRY_HEARTBEATS = 2

/**
 * The follower's side of discovery, synchronization and broadcast with one leader.
 *
 * ZAB assumes a channel that loses nothing, and ZooKeeper reconnects when it does. Here a follower that makes no
 * progress repeats its ACKEPOCH, and the leader synchronizes it again. Every message is safe to receive twice or late.
 *
 * Invariants:
 * - once the leader has sent NEWEPOCH, its epoch is the node's accepted epoch;
 * - from synchronization on, the history is a prefix of the leader's.
 */
export class Follower {
  readonly #state: ZabState
  /** The elected node, which may not have become the leader yet. */
  readonly leader: NodeId
  #phase: EpochPhase = 'discovery'
  /** The epoch of the leader's NEWEPOCH, or 0 before it. */
  #epoch = 0
  /** True if this node first accepted the epoch from this leader. */
  #isNewEpoch = false
  /** The highest index that the leader is known to have. */
  #leaderIndex = 0
  #ackedIndex = 0
  /** Acknowledgements that wait for the disk. */
  #owesAckEpoch = false
  #owesAckLd = false
  #owesAck = false
  /** Times in `awakeMs`: the last message from the leader, and the last progress. */
  #contactMs: number
  #progressMs: number

  constructor(state: ZabState, leader: NodeId, original?: Follower) {
    this.#state = state
    this.leader = leader
    this.#contactMs = original ? original.#contactMs : state.clock.awakeMs
    this.#progressMs = original ? original.#progressMs : state.clock.awakeMs
    if (!original) return
    this.#phase = original.#phase
    this.#epoch = original.#epoch
    this.#isNewEpoch = original.#isNewEpoch
    this.#leaderIndex = original.#leaderIndex
    this.#ackedIndex = original.#ackedIndex
    this.#owesAckEpoch = original.#owesAckEpoch
    this.#owesAckLd = original.#owesAckLd
    this.#owesAck = original.#owesAck
  }

  get phase(): EpochPhase {
    return this.#phase
  }

  get epoch(): number {
    return this.#epoch
  }

  get hasTimedOut(): boolean {
    const { clock, options } = this.#state
    return clock.awakeMs - this.#contactMs >= options.electionTimeoutMs
  }

  /** Handles a PING before NEWEPOCH, which waits for the leader's disk. The leader limits the time of discovery. */
  leaderContacted(): void {
    this.#contactMs = this.#state.clock.awakeMs
  }

  /** Sends CEPOCH, unless the leader has answered it. */
  join(out: ZabOutput): void {
    if (this.#epoch === 0)
      out.sendNow(this.leader, { type: 'CEPOCH', acceptedEpoch: this.#state.acceptedEpoch })
  }

  tick(out: ZabOutput): void {
    const { clock, options, log, isDurable, isInstalling } = this.#state
    const isUpToDate = this.#phase === 'broadcast' && log.lastIndex >= this.#leaderIndex
    if (isUpToDate || !isDurable || isInstalling) this.#progressMs = clock.awakeMs
    if (clock.awakeMs - this.#progressMs < RETRY_HEARTBEATS * options.heartbeatMs) return
    this.#progressMs = clock.awakeMs
    this.#owesAckEpoch = this.#epoch > 0
    this.join(out)
  }

  newEpoch({ epoch }: ZabMessageOf<'NEWEPOCH'>, out: ZabOutput): void {
    const state = this.#state
    if (epoch < state.acceptedEpoch || state.isInstalling) {
      out.dropped('stale epoch')
      return
    }
    this.#contactMs = state.clock.awakeMs
    this.#owesAckEpoch = true
    if (epoch === this.#epoch) return
    this.#epoch = epoch
    this.#phase = 'discovery'
    this.#isNewEpoch = epoch > state.acceptedEpoch
    this.#leaderIndex = 0
    this.#ackedIndex = 0
    this.#owesAckLd = false
    this.#owesAck = false
    state.leader = undefined
    if (this.#isNewEpoch) state.acceptEpoch(epoch)
  }

  /** Handles a message of the leader's epoch. */
  receive(message: LeaderMessage, out: ZabOutput): void {
    this.#contactMs = this.#state.clock.awakeMs
    if (message.type === 'PING') this.#ping(message, out)
    else if (this.#state.isInstalling) out.dropped('a snapshot is being installed')
    else if (message.type === 'DIFF' || message.type === 'TRUNC') this.#beginSynchronization(message, out)
    else if (this.#phase === 'discovery') out.dropped('not synchronized')
    else if (message.type === 'PROPOSE') this.#propose(message, out)
    else if (message.type === 'NEWLEADER') this.#newLeader(message, out)
    else if (message.type === 'UPTODATE') this.#upToDate(message, out)
    else this.#commit(message.commitIndex)
  }

  /** Handles SNAP. Afterwards the follower describes its history again, and the leader continues with DIFF or TRUNC. */
  snap(snapshot: SnapshotPosition, out: ZabOutput): void {
    const state = this.#state
    if (state.isInstalling) out.dropped('another snapshot is being installed')
    else if (snapshot.index <= state.commitIndex) out.dropped('old snapshot')
    // A history that contains the snapshot's last transaction is kept: its later ones may count towards a quorum.
    else if (state.log.epochAt(snapshot.index) === snapshot.epoch) state.commitTo(snapshot.index)
    else state.install(snapshot, out)
    this.#owesAckEpoch = true
  }

  /** Sends the acknowledgements whose writes have completed. */
  flush(out: ZabOutput): void {
    const state = this.#state
    if (!state.isHardStateDurable || state.isInstalling) return
    const { log, written, currentEpoch } = state
    const epoch = this.#epoch
    const index = log.durableIndex
    if (this.#owesAckEpoch && state.isDurable) {
      this.#owesAckEpoch = false
      this.#progressMs = state.clock.awakeMs
      const history = describeHistory(log, state.commitIndex)
      const isNew = this.#isNewEpoch
      out.sendAfter(written, this.leader, {
        type: 'ACKEPOCH',
        claim: 'durable',
        epoch,
        isNew,
        currentEpoch,
        history,
      })
    }
    if (this.#owesAckLd)
      out.sendAfter(written, this.leader, { type: 'ACKLD', claim: 'durable', epoch, index })
    else if (this.#owesAck || (this.#phase !== 'discovery' && index > this.#ackedIndex))
      out.sendAfter(written, this.leader, { type: 'ACK', claim: 'durable', epoch, currentEpoch, index })
    else return
    this.#owesAckLd = false
    this.#owesAck = false
    this.#ackedIndex = index
  }

  fingerprint(): string {
    const owed = [this.#owesAckEpoch, this.#owesAckLd, this.#owesAck]
    return `${this.#phase} ${[this.#epoch, this.#isNewEpoch, this.#leaderIndex, this.#ackedIndex]} ${owed}`
  }

  /** From here on, the history is a prefix of the leader's. */
  #beginSynchronization({ type, zxid }: ZabMessageOf<'DIFF' | 'TRUNC'>, out: ZabOutput): void {
    const state = this.#state
    this.#progressMs = state.clock.awakeMs
    if (this.#phase !== 'discovery') return
    if (zxid.index > state.commitIndex && state.log.epochAt(zxid.index) !== zxid.epoch) {
      out.dropped('an unknown zxid')
      return
    }
    // In the leader's epoch the history is a prefix already. A late TRUNC must not remove acknowledged transactions.
    if (type === 'TRUNC' && state.currentEpoch < this.#epoch)
      state.truncateAfter(Math.max(zxid.index, state.commitIndex))
    this.#phase = 'synchronization'
    this.#ackedIndex = state.log.durableIndex
  }

  #propose({ entries, commitIndex }: ZabMessageOf<'PROPOSE'>, out: ZabOutput): void {
    const { log, clock } = this.#state
    const known = log.lastIndex + 1 - entries[0]!.index
    this.#leaderIndex = Math.max(this.#leaderIndex, entries.at(-1)!.index)
    if (known < 0) out.dropped('a gap before the proposal')
    else if (known >= entries.length) this.#owesAck = true
    else if (entries[known]!.epoch < log.lastEpoch) out.dropped('a proposal of an earlier epoch')
    else {
      for (let at = known; at < entries.length; at++) log.append(entries[at]!)
      this.#progressMs = clock.awakeMs
    }
    this.#commit(commitIndex)
  }

  /** The epoch becomes current only with the whole initial history, and ACKLD waits until both are durable. */
  #newLeader({ index }: ZabMessageOf<'NEWLEADER'>, out: ZabOutput): void {
    if (this.#state.log.lastIndex < index) {
      out.dropped('NEWLEADER before its history')
      return
    }
    assert(this.#state.acceptedEpoch === this.#epoch, "a follower enters only its leader's epoch")
    this.#state.enterAcceptedEpoch()
    this.#owesAckLd = true
  }

  #upToDate({ commitIndex }: ZabMessageOf<'UPTODATE'>, out: ZabOutput): void {
    if (this.#state.currentEpoch !== this.#epoch) {
      out.dropped('UPTODATE before NEWLEADER')
      return
    }
    if (this.#phase !== 'broadcast') out.trace(`follows ${this.leader} in epoch ${this.#epoch}`)
    this.#phase = 'broadcast'
    this.#state.leader = this.leader
    this.#commit(commitIndex)
  }

  #ping({ epoch, round, lastIndex, commitIndex }: ZabMessageOf<'PING'>, out: ZabOutput): void {
    out.sendNow(this.leader, { type: 'PONG', epoch, round })
    this.#leaderIndex = Math.max(this.#leaderIndex, lastIndex)
    if (this.#state.isInstalling) return
    this.#commit(commitIndex)
    // The leader may be waiting for an ACK that was lost.
    this.#owesAck ||= this.#phase === 'broadcast' && this.#ackedIndex > commitIndex
  }

  #commit(commitIndex: number): void {
    if (this.#phase === 'broadcast') this.#state.commitTo(Math.min(commitIndex, this.#state.log.lastIndex))
  }
}
