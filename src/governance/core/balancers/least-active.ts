import type { Member } from '../member.ts'
import { weightNow } from '../warm-up.ts'
import type { Balancer, PickContext } from './balancer.ts'

/** The one with the fewest of this consumer's attempts under way for its weight; by weight among equals. */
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
      // Each of the equals replaces those before it with its share of their weight so far: the end is fair to all.
      if (total === weight || (random() / 0x1_0000_0000) * total < weight) chosen = choice
    }
    return chosen
  }
}
