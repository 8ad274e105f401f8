import type { Member } from '../member.ts'
import { weightNow } from '../warm-up.ts'
import type { Balancer, PickContext } from './balancer.ts'

/**
 * Smooth weighted round robin. On each pick every member gains its weight; the highest is chosen and loses the total.
 * Weights 5, 1, 1 give a a b a c a a, never five in a row.
 */
export class RoundRobinBalancer<Choice extends Member> implements Balancer<Choice> {
  readonly #currentWeights = new WeakMap<Choice, number>()
  #next = 0
  #started = false

  pick(choices: readonly Choice[], context: PickContext): Choice {
    if (!this.#started) {
      // Many callers that start together must not all begin with the same instance.
      this.#started = true
      this.#next = context.random() % choices.length
    }
    return equalWeights(choices, context)
      ? choices[this.#next++ % choices.length]!
      : this.#smooth(choices, context)
  }

  #smooth(choices: readonly Choice[], { nowMs, warmUpMs }: PickContext): Choice {
    let total = 0
    let best = choices[0]!
    let most = Number.NEGATIVE_INFINITY
    for (const choice of choices) {
      const weight = weightNow(choice, nowMs, warmUpMs)
      const earned = (this.#currentWeights.get(choice) ?? 0) + weight
      this.#currentWeights.set(choice, earned)
      total += weight
      if (earned > most) {
        most = earned
        best = choice
      }
    }
    this.#currentWeights.set(best, most - total)
    return best
  }
}

function equalWeights(choices: readonly Member[], { nowMs, warmUpMs }: PickContext): boolean {
  const weight = weightNow(choices[0]!, nowMs, warmUpMs)
  for (const choice of choices) if (weightNow(choice, nowMs, warmUpMs) !== weight) return false
  return true
}
