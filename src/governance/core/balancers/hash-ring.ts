import type { Member } from '../member.ts'
import { hash32 } from './hash.ts'

/** Virtual nodes for a weight of 100. The shares of equal members then differ by about 10 %. */
const POINTS_PER_100 = 160
/** Limit of virtual nodes per instance. */
const POINTS_MAX = 1_600

interface Point<Choice> {
  readonly at: number
  readonly member: Choice
}

/**
 * A hash ring of size 2^32 with virtual nodes in proportion to weight. A member's positions depend only on its id, so
 * adding or removing it moves only the keys next to them.
 */
export class HashRing<Choice extends Member> {
  readonly #points: readonly Point<Choice>[]

  constructor(members: readonly Choice[]) {
    this.#points = members
      .flatMap(pointsOf)
      .sort((a, b) => a.at - b.at || (a.member.id < b.member.id ? -1 : 1))
  }

  /** Returns the first member clockwise from the key that passes `accepts`; undefined if none does. */
  walk(key: string, accepts: (member: Choice) => boolean): Choice | undefined {
    const start = this.#firstFrom(hash32(key, 0))
    for (let i = 0; i < this.#points.length; i++) {
      const { member } = this.#points[(start + i) % this.#points.length]!
      if (accepts(member)) return member
    }
    return undefined
  }

  #firstFrom(hash: number): number {
    let low = 0
    let high = this.#points.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#points[middle]!.at < hash) low = middle + 1
      else high = middle
    }
    return low
  }
}

function pointsOf<Choice extends Member>(member: Choice): Point<Choice>[] {
  const length = Math.min(Math.ceil((member.weight * POINTS_PER_100) / 100), POINTS_MAX)
  return Array.from({ length }, (_, i) => ({ at: hash32(member.id, i + 1), member }))
}
