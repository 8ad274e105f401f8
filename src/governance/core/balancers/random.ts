import type { Member } from '../member.ts'
import { weightNow } from '../warm-up.ts'
import type { Balancer, PickContext } from './balancer.ts'

/** Weighted random choice. */
export class RandomBalancer<Choice extends Member> implements Balancer<Choice> {
  pick(choices: readonly Choice[], context: PickContext): Choice {
    return choices[weightedIndex(choices, context)]!
  }
}

/** Samples an index by weight, in linear time. */
export function weightedIndex(choices: readonly Member[], { nowMs, random, warmUpMs }: PickContext): number {
  let total = 0
  for (const choice of choices) total += weightNow(choice, nowMs, warmUpMs)
  let ticket = (random() / 0x1_0000_0000) * total
  for (let i = 0; i < choices.length; i++) {
    ticket -= weightNow(choices[i]!, nowMs, warmUpMs)
    if (ticket < 0) return i
  }
  // Rounding may leave a ticket of zero after the last.
  return choices.length - 1
}
