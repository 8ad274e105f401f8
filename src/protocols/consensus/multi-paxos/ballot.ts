import type { NodeId } from '../members.ts'

// A ballot is a positive integer, and 0 is below every ballot. The members own the ballots in turn, by rank: with three
// members the first owns 1, 4, 7 and so on. So no two nodes use the same ballot.

export function ownerOf(ballot: number, ids: readonly NodeId[]): NodeId | undefined {
  return ids[(ballot - 1) % ids.length]
}

/** The lowest ballot of `id` above `highest`. */
export function nextBallot(highest: number, id: NodeId, ids: readonly NodeId[]): number {
  return highest + 1 + ((ids.indexOf(id) - (highest % ids.length) + ids.length) % ids.length)
}

/**
 * The epoch of the values that are first proposed in a ballot. A value keeps its epoch when a higher ballot proposes it
 * again. Odd epochs are left to the primary order filter.
 */
export function epochOf(ballot: number): number {
  return 2 * ballot
}
