import type { Member } from '../member.ts'
import { weightNow } from '../warm-up.ts'
import type { Balancer, PickContext } from './balancer.ts'

/**
 * Picks the member with the fewest attempts in flight from this consumer, relative to its weight. Ties are broken by
 * weighted random choice.
 */
export class LeastActiveBalancer<Choice extends Member> implements Balancer<Choice> {
  pick(choices: readonly Choice[], { nowMs, random, warmUpMs }: PickContext): Choice {
    let chosen = choices[0]!
    let lowest = Number.POSITIVE_INFINITY
    let total = 0
    for (const choice of choices) {
      const weight = weightNow(choice, nowMs, warmUpMs)
      const active = choice.load.inFlight / weight
      if (active > lowest) continue
      total = active < lowest ? weight : total + weight
      lowest = active
      // Weighted reservoir sampling among the tied members.
      if (total === weight || (random() / 0x1_0000_0000) * total < weight) chosen = choice
    }
    return chosen
  }
}
