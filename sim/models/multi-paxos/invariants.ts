import type { Entry, NodeId } from '../../../src/protocols/consensus/index.ts'
import type {
  Ballots,
  MultiPaxosMessage,
  Vote,
  VoteRun,
} from '../../../src/protocols/consensus/multi-paxos/index.ts'

/** The votes of one ballot in one slot. */
interface Tally extends Vote {
  readonly voters: readonly NodeId[]
}

/**
 * Checks the safety properties of Multi-Paxos (listed in `docs/internals/multi-paxos.md`) for the simulator, the
 * explorer and the lab. It observes the acceptors' disks, so it knows that a value is chosen before any node does.
 * Slot and epoch identify a value.
 */
export class MultiPaxosInvariants {
  readonly #violated: (invariant: string, detail: string) => void
  readonly #nodes: number
  /** By slot. */
  readonly #tallies: Map<number, readonly Tally[]>
  /** The highest ballot that each node has promised in a message. */
  readonly #promises: Map<NodeId, number>
  /** The ballots that each node has used in its earlier lives, and in all. */
  readonly #usedBefore: Map<NodeId, number>
  readonly #used: Map<NodeId, number>

  /** With `original`, an independent copy of that checker. */
  constructor(
    violated: (invariant: string, detail: string) => void,
    nodes: number,
    original?: MultiPaxosInvariants,
  ) {
    this.#violated = violated
    this.#nodes = nodes
    this.#tallies = new Map(original ? original.#tallies : [])
    this.#promises = new Map(original ? original.#promises : [])
    this.#usedBefore = new Map(original ? original.#usedBefore : [])
    this.#used = new Map(original ? original.#used : [])
  }

  /** The chosen value of a slot, with the lowest ballot in which a majority has voted for it. */
  chosen(slot: number): Vote | undefined {
    return this.#tallies.get(slot)?.find(({ voters }) => voters.length * 2 > this.#nodes)
  }

  started(node: NodeId): void {
    this.#usedBefore.set(node, this.#used.get(node) ?? 0)
  }

  /** Takes each record of a journal once, when it is durable. */
  voted(node: NodeId, { ballot, values }: VoteRun): void {
    if (ballot < (this.#promises.get(node) ?? 0))
      this.#violated(
        'no vote below a promise',
        `${node} in ballot ${ballot}, after ${this.#promises.get(node)}`,
      )
    for (const value of values) {
      const slot = value.index
      const tallies = this.#tallies.get(slot) ?? []
      const tally = tallies.find((one) => one.ballot === ballot) ?? { ballot, value, voters: [] }
      if (tally.value.epoch !== value.epoch || tally.value.leaseMs !== value.leaseMs)
        this.#violated('one value per ballot and slot', `ballot ${ballot}, slot ${slot}`)
      if (tally.voters.includes(node)) continue
      const updated = [
        ...tallies.filter((one) => one !== tally),
        { ...tally, voters: [...tally.voters, node] },
      ]
      this.#tallies.set(
        slot,
        updated.sort((a, b) => a.ballot - b.ballot),
      )
      const chosen = this.chosen(slot)
      if (
        chosen &&
        updated.some((one) => one.ballot > chosen.ballot && one.value.epoch !== chosen.value.epoch)
      )
        this.#violated(
          'higher ballots propose the chosen value',
          `slot ${slot}, chosen in ballot ${chosen.ballot}`,
        )
    }
  }

  /** Checks a durable acknowledgement against the sender's disk when it is sent. */
  claimed(from: NodeId, claim: MultiPaxosMessage, disk: Ballots): void {
    if (claim.type === 'Prepare') {
      if (claim.ballot <= (this.#usedBefore.get(from) ?? 0))
        this.#violated('a ballot is never used again', `${from}: ${claim.ballot}`)
      this.#used.set(from, claim.ballot)
    } else if (claim.type === 'Promise') {
      if (disk.promised < claim.ballot)
        this.#violated('a promise is durable before it is sent', `${from}: ${claim.ballot}`)
      this.#promises.set(from, claim.ballot)
    } else if (claim.type === 'Accepted')
      for (let slot = claim.fromSlot; slot <= claim.toSlot; slot++)
        if (
          !this.#tallies
            .get(slot)
            ?.some(({ ballot, voters }) => ballot === claim.ballot && voters.includes(from))
        )
          this.#violated(
            'a vote is durable before it is sent',
            `${from}: slot ${slot} in ballot ${claim.ballot}`,
          )
  }

  /** Takes each delivered entry once, in order, with the one before it. */
  delivered(entry: Entry, before: Entry | undefined): void {
    const slot = entry.index
    const value = this.chosen(slot)?.value
    const isFiltered = entry.epoch % 2 === 1
    if (!value || (!isFiltered && value.epoch !== entry.epoch))
      this.#violated('only chosen values are delivered', `${slot}@${entry.epoch}`)
    const followsPredecessor =
      this.chosen(slot - 1)?.value.epoch === entry.epoch && before?.epoch === entry.epoch
    if (entry.type === 'data' && !followsPredecessor)
      this.#violated('primary order', `${slot}@${entry.epoch} is delivered without its predecessor`)
  }
}
