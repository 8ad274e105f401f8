import type { NodeId } from '../../../src/protocols/consensus/index.ts'

export type Side = (typeof SIDES)[number]

export const SIDES = ['coordinator', 'participant'] as const

/** `c0` is the coordinator on node 0, and `p0` its participant. */
export function idOf(side: Side, node: number): NodeId {
  return `${side[0]}${node}` as NodeId
}
