import type { NodeId } from '../members.ts'

/**
 * A proposal number. Ballots are unique: they include the node id, and a node derives its next round from its
 * acceptor's promise, which survives a crash.
 */
export interface Ballot {
  readonly round: number
  readonly node: NodeId
}

/** Lower than every real ballot. */
export const NO_BALLOT: Ballot = { round: 0, node: '' as NodeId }

/** Negative if `a` is lower than `b`, 0 if they are equal. */
export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.round !== b.round) return a.round - b.round
  if (a.node === b.node) return 0
  return a.node < b.node ? -1 : 1
}
