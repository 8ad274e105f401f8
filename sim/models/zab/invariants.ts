import { firstMismatch, type NodeId } from '../../../src/protocols/consensus/index.ts'
import type {
  ZabDiskView,
  ZabEpochs,
  ZabMessage,
  ZabView,
} from '../../../src/protocols/consensus/zab/index.ts'

/** An established epoch. */
interface Leadership {
  readonly leader: NodeId
  readonly lastIndex: number
  /** The last transaction that the leader has committed, and the epoch in its zxid. */
  readonly commitIndex: number
  readonly commitEpoch: number
}

/** Checks ZAB's safety properties (listed in `docs/internals/zab.md`) for the simulator, the explorer and the lab. */
export class ZabInvariants {
  readonly #violated: (invariant: string, detail: string) => void
  readonly #diskOf: (id: NodeId) => ZabDiskView
  /** By epoch. */
  readonly #leaderships: Map<number, Leadership>
  /** The leader to which each node has promised each epoch, by epoch and node. */
  readonly #promises: Map<string, NodeId>
  /** The durable epochs of each node at its last step. */
  readonly #epochs: Map<NodeId, ZabEpochs>

  /** With `original`, an independent copy of that checker. */
  constructor(
    violated: (invariant: string, detail: string) => void,
    diskOf: (id: NodeId) => ZabDiskView,
    original?: ZabInvariants,
  ) {
    this.#violated = violated
    this.#diskOf = diskOf
    this.#leaderships = new Map(original ? original.#leaderships : [])
    this.#promises = new Map(original ? original.#promises : [])
    this.#epochs = new Map(original ? original.#epochs : [])
  }

  /** Number of epochs that were established. */
  get leaderships(): number {
    return this.#leaderships.size
  }

  /** Runs after every step of a node. */
  stepped(node: ZabView): void {
    this.#checkEpochs(node.id)
    if (node.leader !== node.id) return
    const { id, currentEpoch: epoch, log, commitIndex } = node
    const known = this.#leaderships.get(epoch)
    if (!known) this.#checkPrimaryIntegrity(node)
    else if (known.leader !== id)
      this.#violated('one leader per epoch', `${known.leader} and ${id} in epoch ${epoch}`)
    else if (log.lastIndex < known.lastIndex)
      this.#violated(
        'a leader only appends',
        `${id} in epoch ${epoch}: ${known.lastIndex} to ${log.lastIndex}`,
      )
    if (known?.lastIndex === log.lastIndex && known.commitIndex === commitIndex) return
    const commitEpoch = log.epochAt(commitIndex)!
    this.#leaderships.set(epoch, { leader: id, lastIndex: log.lastIndex, commitIndex, commitEpoch })
    const holders = node.group.ids
      .map(this.#diskOf)
      .filter((disk) => disk.currentEpoch >= epoch && disk.has(commitIndex, commitEpoch))
    if (known?.commitIndex !== commitIndex && holders.length * 2 <= node.group.ids.length)
      this.#violated(
        'committed transactions are durable on a quorum of the epoch',
        `${commitIndex}@${commitEpoch} by ${id}`,
      )
  }

  /** Checks a durable acknowledgement against the sender's disk when it is sent. */
  claimed(from: NodeId, to: NodeId, claim: ZabMessage): void {
    if (!('claim' in claim)) return
    const { epoch } = claim
    const disk = this.#diskOf(from)
    if (disk.acceptedEpoch !== epoch)
      this.#violated('an epoch is durable before it is sent', `${from}: ${epoch}`)
    if (claim.type === 'NEWEPOCH') this.#promised(from, from, epoch)
    else if (claim.type === 'ACKEPOCH') {
      if (claim.isNew) this.#promised(from, to, epoch)
    } else if (claim.index > disk.lastIndex)
      this.#violated('acknowledged transactions are durable', `${from}: ${claim.index} of ${disk.lastIndex}`)
    if (claim.type === 'ACKLD' && disk.currentEpoch !== epoch)
      this.#violated('NEWLEADER is durable before it is acknowledged', `${from} in epoch ${epoch}`)
  }

  /** Prefix consistency: histories that share a zxid agree on all earlier ones. It runs for pairs, so only periodically. */
  compared(one: ZabView, other: ZabView): void {
    const index = firstMismatch(one.log, other.log)
    if (index !== undefined)
      this.#violated(
        'prefix consistency',
        `${one.id} and ${other.id} differ in ${index}, not in ${index + 1}`,
      )
  }

  #checkEpochs(id: NodeId): void {
    const { acceptedEpoch, currentEpoch } = this.#diskOf(id)
    const before = this.#epochs.get(id) ?? { acceptedEpoch: 0, currentEpoch: 0 }
    if (acceptedEpoch === before.acceptedEpoch && currentEpoch === before.currentEpoch) return
    this.#epochs.set(id, { acceptedEpoch, currentEpoch })
    if (
      acceptedEpoch < before.acceptedEpoch ||
      currentEpoch < before.currentEpoch ||
      currentEpoch > acceptedEpoch
    )
      this.#violated('the stored epochs only grow, and in order', `${id}: ${acceptedEpoch}, ${currentEpoch}`)
  }

  #promised(from: NodeId, leader: NodeId, epoch: number): void {
    const key = `${epoch} ${from}`
    const earlier = this.#promises.get(key) ?? leader
    this.#promises.set(key, leader)
    if (earlier !== leader)
      this.#violated('an epoch is promised to one leader', `${from} in ${epoch}: ${earlier}, ${leader}`)
  }

  /** A new leader has committed everything that the leaders of earlier epochs did, before it proposes. */
  #checkPrimaryIntegrity({ id, currentEpoch, log, commitIndex }: ZabView): void {
    for (const [epoch, earlier] of this.#leaderships) {
      const index = earlier.commitIndex
      if (
        epoch < currentEpoch &&
        (index > commitIndex || (index > log.baseIndex && log.epochAt(index) !== earlier.commitEpoch))
      )
        this.#violated(
          'primary integrity',
          `${id} in epoch ${currentEpoch} lacks ${index}@${earlier.commitEpoch}`,
        )
    }
  }
}
