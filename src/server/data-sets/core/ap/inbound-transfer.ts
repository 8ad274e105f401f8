import { type Dot, EMPTY_VECTOR, includes } from '../../../../protocols/data-sets/index.ts'
import type { ApMerge } from './commands.ts'
import type { ApDelta } from './messages.ts'
import type { ApState } from './state.ts'

/** Most removals in one command, which must fit a log entry. */
export const REMOVALS_MAX = 5_000

/** A transfer from one peer. Each part is durable before it is acknowledged, and only the last advances the vector. */
export class InboundTransfer {
  readonly id: number
  /** Number of parts that are durable. */
  durableParts = 0
  /** True while the next part is being written. */
  isWriting = false
  /** In a full transfer, the sequence numbers that the sender holds, by replica. */
  readonly #held = new Map<string, Set<number>>()

  constructor(id: number) {
    this.id = id
  }

  /**
   * The command that applies a part. If `isComplete` is false, there are more removals than fit one command, and the
   * caller asks again once this one is applied.
   */
  commandFor(delta: ApDelta, state: ApState): { readonly command: ApMerge; readonly isComplete: boolean } {
    if (delta.isFull)
      for (const { replica, sequence } of delta.entries)
        this.#held.set(replica, (this.#held.get(replica) ?? new Set<number>()).add(sequence))
    const removals = delta.isFull && delta.isLast ? this.#deletedBySender(delta, state) : []
    const isComplete = removals.length < REMOVALS_MAX
    const entries = delta.entries.filter((entry) => !includes(state.vector, entry))
    const vector = delta.isLast && isComplete ? delta.vector : EMPTY_VECTOR
    return { command: { type: 'merge', purged: delta.purged, entries, removals, vector }, isComplete }
  }

  /** The local entries that the sender has seen and no longer holds. */
  #deletedBySender({ vector }: ApDelta, state: ApState): Dot[] {
    const dots: Dot[] = []
    for (const entry of state.entriesAfter(EMPTY_VECTOR)) {
      if (includes(vector, entry) && !this.#held.get(entry.replica)?.has(entry.sequence)) dots.push(entry)
      if (dots.length === REMOVALS_MAX) break
    }
    return dots
  }
}
