import type { ClusterAction, ClusterState } from './cluster-state.ts'

/**
 * Partial-order reduction with sleep sets (Godefroid, Partial-Order Methods, 1996, chapter 5). Actions on different
 * nodes commute, so one order is enough. The search is breadth-first, so the order that is kept reaches each state no
 * later than the one that is skipped.
 */
export class CoveredActions {
  #from: ClusterState | undefined
  /** The single-node actions already tried in `#from`. */
  #tried: ClusterAction[] = []

  /** Returns the successor state with its sleep set. */
  note(before: ClusterState, action: ClusterAction, after: ClusterState): ClusterState {
    if (this.#from !== before) {
      this.#from = before
      this.#tried = []
    }
    const node = nodeOf(action)
    // The order in which clients are answered is part of the state.
    if (node === undefined || after.calls !== before.calls) return { ...after, covered: [] }
    const covered = [...before.covered, ...this.#tried].filter((other) => nodeOf(other) !== node)
    this.#tried.push(action)
    return { ...after, covered }
  }

  has({ covered }: ClusterState, action: ClusterAction): boolean {
    return covered.some((other) => isSame(other, action))
  }
}

/** The only node that an action changes; undefined if it affects several. */
function nodeOf(action: ClusterAction): number | undefined {
  if (action.type === 'deliver') return action.flight.to
  return action.type === 'written' || action.type === 'wait' ? action.node : undefined
}

function isSame(one: ClusterAction, other: ClusterAction): boolean {
  if (one.type === 'deliver')
    return other.type === 'deliver' && one.flight === other.flight && one.stays === other.stays
  return one.type === other.type && nodeOf(one) === nodeOf(other)
}
