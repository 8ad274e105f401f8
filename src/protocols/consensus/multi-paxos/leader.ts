import { assert } from '../../../platform/base/index.ts'
import { entryBytes, fitting } from '../common/entry-log.ts'
import { FixedGroupLeader, type RemoteReads } from '../common/fixed-group-leader.ts'
import { rejectProposal } from '../common/proposals.ts'
import type { NodeId } from '../members.ts'
import type { Entry, RequestId } from '../replicated-log.ts'
import type { Acceptor } from './acceptor.ts'
import { epochOf } from './ballot.ts'
import type { Learner } from './learner.ts'
import type { MultiPaxosMessage, MultiPaxosMessageOf } from './messages.ts'
import type { PaxosOutput, PaxosState } from './paxos-state.ts'

/** Longest backoff between two retransmissions of Accept, in heartbeat intervals. */
const RESEND_HEARTBEATS_MAX = 8

/**
 * The distinguished proposer after Phase 1. It runs Phase 2 for each slot, within the pipeline window.
 *
 * Invariants:
 * - the values fill the slots after the chosen prefix without a gap, one value for each slot;
 * - only values that are not chosen yet count as in flight.
 */
export class Leader extends FixedGroupLeader<MultiPaxosMessage, PaxosState> {
  readonly ballot: number
  readonly #acceptor: Acceptor
  readonly #learner: Learner
  /** The values of the slots after the chosen prefix. */
  #values: Entry[] = []
  /** For each value that has been sent: the acceptors that have voted for it, as a bit mask of their ranks. */
  #voters: number[] = []
  #inflightBytes = 0
  /** Last slot of each Accept that is not chosen yet. */
  #inflightEnds: number[] = []
  /** Slot of the empty value that opens this leader's epoch. */
  #firstOwnSlot = 0
  #announcedIndex = 0
  /** Time of the last progress or retransmission in `awakeMs`, and the backoff from there in heartbeat intervals. */
  #progressMs = 0
  #resendHeartbeats = 1

  constructor(state: PaxosState, ballot: number, acceptor: Acceptor, learner: Learner, original?: Leader) {
    super(state, original)
    this.ballot = ballot
    this.#acceptor = acceptor
    this.#learner = learner
    if (!original) return
    this.#values = original.#values.slice()
    this.#voters = original.#voters.slice()
    this.#inflightBytes = original.#inflightBytes
    this.#inflightEnds = original.#inflightEnds.slice()
    this.#firstOwnSlot = original.#firstOwnSlot
    this.#announcedIndex = original.#announcedIndex
    this.#progressMs = original.#progressMs
    this.#resendHeartbeats = original.#resendHeartbeats
  }

  get isEstablished(): boolean {
    return this.state.chosenIndex >= this.#firstOwnSlot
  }

  get lastSlot(): number {
    return this.state.chosenIndex + this.#values.length
  }

  /** Proposes the values that Phase 1 has recovered, and then opens the leader's epoch. */
  start(recovered: readonly Entry[], out: PaxosOutput): void {
    const { log, proposals, chosenIndex } = this.state
    const epochAt = (slot: number): number | undefined =>
      log.epochAt(slot) ?? recovered[slot - chosenIndex - 1]?.epoch
    proposals.abandonTruncated({ epochAt }, out)
    this.resumeTime(recovered.reduce((latest, { leaseMs }) => Math.max(latest, leaseMs), log.lastLeaseMs))
    this.#values = [...recovered]
    this.#firstOwnSlot = this.lastSlot + 1
    this.#values.push(this.newEntry('empty', this.#firstOwnSlot, epochOf(this.ballot), new Uint8Array(0)))
    this.#sendPending(out)
  }

  override tick(out: PaxosOutput): void {
    const { clock, options } = this.state
    super.tick(out)
    if (
      this.#voters.length === 0 ||
      clock.awakeMs - this.#progressMs < this.#resendHeartbeats * options.heartbeatMs
    )
      return
    this.#progressMs = clock.awakeMs
    this.#resendHeartbeats = Math.min(2 * this.#resendHeartbeats, RESEND_HEARTBEATS_MAX)
    for (const to of this.state.group.others) this.#resend(to, out)
  }

  propose(id: RequestId, data: Uint8Array, out: PaxosOutput): void {
    const refusal = this.refusal(data)
    if (refusal) {
      rejectProposal(id, refusal, out)
      return
    }
    const value = this.newEntry('data', this.lastSlot + 1, epochOf(this.ballot), data)
    this.state.proposals.add(id, value)
    this.#values.push(value)
    this.#sendPending(out)
  }

  /** Counts votes. A value is chosen once a quorum has voted for it in this ballot, and is learned in slot order. */
  accepted(
    from: NodeId,
    { ballot, fromSlot, toSlot }: MultiPaxosMessageOf<'Accepted'>,
    out: PaxosOutput,
  ): void {
    if (ballot !== this.ballot) {
      out.dropped('a vote in another ballot')
      return
    }
    const { chosenIndex, group, clock } = this.state
    this.contacted(from)
    const voter = 1 << group.ids.indexOf(from)
    const end = Math.min(toSlot - chosenIndex, this.#voters.length)
    for (let at = Math.max(0, fromSlot - chosenIndex - 1); at < end; at++) this.#voters[at]! |= voter
    let chosen = 0
    while (chosen < this.#voters.length && bitCount(this.#voters[chosen]!) >= group.quorum) chosen++
    if (chosen === 0) return
    this.#voters.splice(0, chosen)
    for (const value of this.#values.splice(0, chosen)) {
      this.#inflightBytes -= entryBytes(value)
      this.#learner.learn(value, out)
    }
    while (this.#inflightEnds.length > 0 && this.#inflightEnds[0]! <= this.state.chosenIndex)
      this.#inflightEnds.shift()
    assert(
      this.#voters.length > 0 || (this.#inflightBytes === 0 && this.#inflightEnds.length === 0),
      'nothing is in flight once every sent value is chosen',
    )
    this.#progressMs = clock.awakeMs
    this.#resendHeartbeats = 1
    this.#sendPending(out)
    this.#announce(out)
    this.requestReadIndex(out)
    if (this.successor !== undefined) this.handOver(this.successor, out)
  }

  override fingerprint(): string {
    const slots = `${this.#values.map(({ epoch }) => epoch)}/${this.#voters}/${this.#inflightEnds}`
    return `${this.ballot} ${slots} ${this.#firstOwnSlot} ${this.#announcedIndex} ${super.fingerprint()}`
  }

  protected sendHeartbeats(round: number, out: PaxosOutput): void {
    const { chosenIndex, group } = this.state
    for (const to of group.others)
      out.sendNow(to, { type: 'Heartbeat', ballot: this.ballot, chosenIndex, round })
  }

  protected sendReadIndex(
    { from, incarnation, batch }: RemoteReads,
    readIndex: number,
    out: PaxosOutput,
  ): void {
    out.sendNow(from, { type: 'ReadIndexResponse', incarnation, batch, readIndex })
  }

  protected handOver(to: NodeId, out: PaxosOutput): void {
    if (this.#values.length === 0) out.sendNow(to, { type: 'TakeOver', ballot: this.ballot })
  }

  /** Phase 2a, for the waiting values that fit the window. */
  #sendPending(out: PaxosOutput): void {
    const { id, chosenIndex, clock, group, options } = this.state
    const windowEnd = Math.min(this.#values.length, options.windowSlots)
    if (this.#voters.length === 0) this.#progressMs = clock.awakeMs
    while (
      this.#voters.length < windowEnd &&
      this.#inflightEnds.length < options.maxInflightMessages &&
      this.#inflightBytes < options.maxInflightBytes
    ) {
      const values = fitting(this.#values, this.#voters.length, windowEnd, options.maxMessageBytes)
      assert(values[0]!.index === chosenIndex + this.#voters.length + 1, 'slots are proposed without a gap')
      for (const value of values) {
        this.#voters.push(0)
        this.#inflightBytes += entryBytes(value)
      }
      this.#inflightEnds.push(values.at(-1)!.index)
      this.#announcedIndex = chosenIndex
      for (const to of group.others)
        out.sendNow(to, { type: 'Accept', ballot: this.ballot, chosenIndex, values })
      this.#acceptor.accept(id, this.ballot, values, out)
    }
  }

  /** The followers' clients are waiting for the chosen index. Under load, a later message carries it anyway. */
  #announce(out: PaxosOutput): void {
    const { chosenIndex, group } = this.state
    if (this.#announcedIndex === chosenIndex || this.#values.length > 0) return
    this.#announcedIndex = chosenIndex
    for (const to of group.others) out.sendNow(to, { type: 'Commit', ballot: this.ballot, chosenIndex })
  }

  /** Repeats Accept from the first slot in which the acceptor's vote is missing. */
  #resend(to: NodeId, out: PaxosOutput): void {
    const { chosenIndex, group, options } = this.state
    const voter = 1 << group.ids.indexOf(to)
    let start = this.#voters.findIndex((voters) => (voters & voter) === 0)
    while (start >= 0 && start < this.#voters.length) {
      const values = fitting(this.#values, start, this.#voters.length, options.maxMessageBytes)
      out.sendNow(to, { type: 'Accept', ballot: this.ballot, chosenIndex, values })
      start += values.length
    }
  }
}

function bitCount(mask: number): number {
  let count = 0
  for (let rest = mask; rest !== 0; rest &= rest - 1) count++
  return count
}
