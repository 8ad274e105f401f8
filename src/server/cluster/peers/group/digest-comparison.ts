import type { Clock } from '../../../../platform/base/index.ts'

/** Number of entries between two exchanges of state digests. */
export const DIGEST_EVERY = 512
/** Number of digests kept for comparison with slower or faster nodes. */
const KEPT = 64
/** Time for the other nodes' digests to arrive before a mismatch is acted on. */
const GRACE_MS = 2_000

interface Comparison {
  own: number | undefined
  readonly others: Map<string, number>
  differsSinceMs: number | undefined
}

/**
 * Compares this node's state digest with those of the other nodes at the same index. Only a bug or faulty memory makes
 * them differ, and a node that disagrees with the majority must stop serving.
 */
export class DigestComparison {
  readonly #clock: Clock
  readonly #comparisons = new Map<number, Comparison>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  own(index: number, digest: number): void {
    this.#at(index).own = digest
    this.#note(index)
  }

  received(peer: string, index: number, digest: number): void {
    this.#at(index).others.set(peer, digest)
    this.#note(index)
  }

  /** The reason why this node must stop, if at least as many nodes disagree with it as agree (itself included). */
  divergence(): string | undefined {
    const nowMs = this.#clock.monotonicMs()
    for (const [index, { own, others, differsSinceMs }] of this.#comparisons) {
      if (differsSinceMs === undefined || nowMs - differsSinceMs < GRACE_MS) continue
      const differing = [...others].filter(([, digest]) => digest !== own).map(([peer]) => peer)
      const agreeing = others.size - differing.length + 1
      if (differing.length >= agreeing)
        return `after entry ${index} the state of this node has digest ${own}, which differs from that of ${differing.join(', ')}`
    }
    return undefined
  }

  #at(index: number): Comparison {
    const present = this.#comparisons.get(index)
    if (present) return present
    const comparison: Comparison = { own: undefined, others: new Map(), differsSinceMs: undefined }
    this.#comparisons.set(index, comparison)
    // Evicts by index, not by arrival: a node that replays its log sends digests of old entries.
    if (this.#comparisons.size > KEPT) this.#comparisons.delete(Math.min(...this.#comparisons.keys()))
    return comparison
  }

  #note(index: number): void {
    const comparison = this.#comparisons.get(index)
    if (comparison?.own === undefined || comparison.differsSinceMs !== undefined) return
    const { own, others } = comparison
    if ([...others.values()].some((digest) => digest !== own))
      comparison.differsSinceMs = this.#clock.monotonicMs()
  }
}
