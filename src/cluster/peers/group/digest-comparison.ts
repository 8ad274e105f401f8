import type { Clock } from '../../../base/index.ts'

/** After so many entries each node tells the others the digest of its state. */
export const DIGEST_EVERY = 512
/** Digests that are kept to compare with those of slower or faster nodes. */
const KEPT = 64
/** How long the others have to speak before a difference is judged. */
const GRACE_MS = 2_000

interface Comparison {
  own: number | undefined
  readonly others: Map<string, number>
  differsSinceMs: number | undefined
}

/**
 * Compares the state of this node with that of the others after the same entries. States can only differ by a bug or a
 * failing memory; then those that are not with the majority must not serve anybody.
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

  /** Why this node must stop, if it must: as many others or more have another state than have the same. */
  divergence(): string | undefined {
    const nowMs = this.#clock.monotonicMs()
    for (const [index, { own, others, differsSinceMs }] of this.#comparisons) {
      if (differsSinceMs === undefined || nowMs - differsSinceMs < GRACE_MS) continue
      const differing = [...others].filter(([, digest]) => digest !== own).map(([peer]) => peer)
      const agreeing = others.size - differing.length + 1
      if (differing.length >= agreeing)
        return `after entry ${index} its state has digest ${own}, and that of ${differing.join(', ')} another`
    }
    return undefined
  }

  #at(index: number): Comparison {
    const present = this.#comparisons.get(index)
    if (present) return present
    const comparison: Comparison = { own: undefined, others: new Map(), differsSinceMs: undefined }
    this.#comparisons.set(index, comparison)
    // The oldest by entry, not by arrival: a node that replays its log speaks of entries long past.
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
