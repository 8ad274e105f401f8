import type { Member } from '../member.ts'
import { hash32 } from './hash.ts'

/** Points on the ring for a weight of 100: shares of equals then differ by about a tenth. */
const POINTS_PER_100 = 160
/** Bounds the ring: an instance of any weight has no more. */
const POINTS_MAX = 1_600

interface Point<Choice> {
  readonly at: number
  readonly member: Choice
}

/**
 * Members at many points of a circle of 2^32 places, as many as their weight says. The points of a member depend on
 * itself alone: whoever comes or goes moves only the keys next to its own points.
 */
export class HashRing<Choice extends Member> {
  readonly #points: readonly Point<Choice>[]

  constructor(members: readonly Choice[]) {
    this.#points = members
      .flatMap(pointsOf)
      .sort((a, b) => a.at - b.at || (a.member.id < b.member.id ? -1 : 1))
  }

  /** The first member, clockwise from the key, that `accepts` takes; undefined if it takes none. */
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
