import type { Branch } from '../../../src/protocols/atomic-commit/index.ts'
import { below, type RandomSource } from '../../simulator/index.ts'
import { idOf } from './node-ids.ts'
import { changeOf } from './stock.ts'

/** Moves stock from one node to the following ones. A node that gets 0 is read-only. */
export interface Transfer {
  readonly item: number
  readonly giver: number
  readonly gets: readonly number[]
}

export const ITEMS = 4
/** Used only by the probe after healing, so no earlier transaction can hold its lock. */
const PROBED_ITEM = ITEMS - 1
export const PROBE: Transfer = { item: PROBED_ITEM, giver: 0, gets: [1] }

/** More than there are nodes. */
const GIVERS = 12
const TAKERS_MAX = 3

export function randomTransfer(random: RandomSource): Transfer {
  const gets: number[] = []
  for (let left = below(random, TAKERS_MAX + 1); left > 0; left--) gets.push(below(random, 3))
  return { item: below(random, PROBED_ITEM), giver: below(random, GIVERS), gets }
}

/** The branches of a transfer, for the nodes' current incarnations. */
export function branchesOf({ item, giver, gets }: Transfer, incarnations: readonly number[]): Branch[] {
  const nodes = incarnations.length
  const taken = gets.slice(0, nodes - 1)
  const given = taken.reduce((sum, each) => sum + each, 0)
  return [-given, ...taken].map((change, place) => {
    const node = (giver + place) % nodes
    return { node: idOf('participant', node), incarnation: incarnations[node]!, work: changeOf(item, change) }
  })
}
