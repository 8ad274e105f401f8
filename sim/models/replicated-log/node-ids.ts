import type { Member, NodeId } from '../../../src/protocols/consensus/index.ts'

const IDS = Array.from({ length: 9 }, (_, node) => `n${node + 1}` as NodeId)

/** The simulator counts nodes from 0, logs call them `n1` and so on. */
export function nodeId(node: number): NodeId {
  return IDS[node]!
}

export function nodeNumber(id: NodeId): number {
  return IDS.indexOf(id)
}

export function memberOf(node: number): Member {
  return { id: nodeId(node), address: '' }
}
