import { assert } from '../../../platform/base/index.ts'
import type { NodeId } from '../members.ts'
import type { Entry } from '../replicated-log.ts'
import type { MultiPaxosMessageOf } from './messages.ts'
import { WINDOW_SLOTS_MAX } from './options.ts'
import type { PaxosOutput, PaxosState } from './paxos-state.ts'
import { noOp } from './primary-order.ts'
import type { Vote } from './votes.ts'

/** The progress of an acceptor that has reported all its votes. */
const COMPLETE = Number.POSITIVE_INFINITY

/**
 * Phase 1 of one ballot, for all slots after the chosen prefix at once.
 *
 * The node's own acceptor promises last, when its promise completes the quorum. A node that is cut off therefore
 * promises nothing, and does not reject the leader when it returns.
 *
 * Invariants:
 * - Phase 2 begins only after a quorum has reported all its votes.
 */
export class Candidate {
  readonly #state: PaxosState
  readonly ballot: number
  /** True if the leader has sent TakeOver, so that the acceptors ignore that it is alive. */
  readonly isTransfer: boolean
  /** The first slot whose vote each other acceptor has not reported yet. Absent before its first Promise. */
  readonly #nextSlots: Map<NodeId, number>
  /** The reported vote with the highest ballot, by slot. */
  readonly #highest: Map<number, Vote>
  /** Time of the last Prepare to all, in `awakeMs`. Undefined until the ballot is durable. */
  #sentMs: number | undefined

  constructor(state: PaxosState, ballot: number, isTransfer: boolean) {
    this.#state = state
    this.ballot = ballot
    this.isTransfer = isTransfer
    this.#nextSlots = new Map()
    this.#highest = new Map()
  }

  /** True if the promise of this node's own acceptor would complete a quorum. */
  get lacksOnlyOwnPromise(): boolean {
    const complete = [...this.#nextSlots.values()].filter((slot) => slot === COMPLETE).length
    return complete + 1 >= this.#state.group.quorum
  }

  /** Phase 1a. The ballot is durable before it is sent, so that it is not used again after a crash. */
  flush(out: PaxosOutput): void {
    const { clock, options, group, isHardStateDurable } = this.#state
    if (!isHardStateDurable || this.lacksOnlyOwnPromise) return
    if (this.#sentMs !== undefined && clock.awakeMs - this.#sentMs < options.heartbeatMs) return
    this.#sentMs = clock.awakeMs
    for (const to of group.others) this.prepare(to, out)
  }

  /** Asks one acceptor for the votes that it has not reported yet. */
  prepare(to: NodeId, out: PaxosOutput): void {
    const fromSlot = this.#firstUnreported(to)
    if (fromSlot === COMPLETE || this.#sentMs === undefined) return
    const { ballot } = this
    out.sendAfter(this.#state.written, to, {
      type: 'Prepare',
      claim: 'durable',
      ballot,
      fromSlot,
      isTransfer: this.isTransfer,
    })
  }

  promised(
    from: NodeId,
    { fromSlot, nextSlot, votes }: MultiPaxosMessageOf<'Promise'>,
    out: PaxosOutput,
  ): void {
    const unreported = this.#firstUnreported(from)
    if (fromSlot > unreported || (nextSlot || COMPLETE) <= (this.#nextSlots.get(from) ?? 0)) {
      out.dropped('a repeated or misplaced promise')
      return
    }
    for (const vote of votes) this.#consider(vote)
    this.#nextSlots.set(from, nextSlot || COMPLETE)
    this.prepare(from, out)
  }

  /**
   * The values that Phase 2 must propose after the chosen prefix: in each slot the one that was accepted in the highest
   * ballot, since it may have been chosen, and a no-op in each hole.
   */
  recoveredValues(ownVotes: Iterable<Vote>): Entry[] {
    assert(this.lacksOnlyOwnPromise && this.#state.promised === this.ballot, 'a quorum has promised')
    for (const vote of ownVotes) this.#consider(vote)
    const firstSlot = this.#state.chosenIndex + 1
    const values: Entry[] = []
    for (const slot of [...this.#highest.keys()].filter((slot) => slot >= firstSlot).sort((a, b) => a - b)) {
      assert(
        slot - firstSlot - values.length <= WINDOW_SLOTS_MAX,
        `the hole before slot ${slot} fits a window`,
      )
      while (firstSlot + values.length < slot) values.push(noOp(firstSlot + values.length))
      values.push(this.#highest.get(slot)!.value)
    }
    return values
  }

  fingerprint(): string {
    const votes = [...this.#highest].map(([slot, { ballot }]) => `${slot}b${ballot}`).sort()
    return `${this.ballot} ${this.isTransfer} ${this.#sentMs === undefined} ${[...this.#nextSlots].sort()} ${votes}`
  }

  clone(state: PaxosState): Candidate {
    const copy = new Candidate(state, this.ballot, this.isTransfer)
    for (const [id, slot] of this.#nextSlots) copy.#nextSlots.set(id, slot)
    for (const [slot, vote] of this.#highest) copy.#highest.set(slot, vote)
    copy.#sentMs = this.#sentMs
    return copy
  }

  #firstUnreported(acceptor: NodeId): number {
    return Math.max(this.#state.chosenIndex + 1, this.#nextSlots.get(acceptor) ?? 0)
  }

  #consider(vote: Vote): void {
    const known = this.#highest.get(vote.value.index)
    if (!known || vote.ballot > known.ballot) this.#highest.set(vote.value.index, vote)
  }
}
