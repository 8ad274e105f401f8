import type { Member } from '../member.ts'
import { weightNow } from '../warm-up.ts'
import type { Balancer, PickContext } from './balancer.ts'
import { weightedIndex } from './random.ts'

/** Draws by weight without looking at all choices; then all are looked at. */
const TRIES_MAX = 8
/** Of two with different weights, the second is taken only if it is clearly cheaper: weights are a wish, too. */
const CLEARLY_CHEAPER = 0.7

/**
 * Two drawn by weight, then the one from which an answer is to be expected sooner: its latency (`Load`) times those
 * it would queue behind. Avoids slow instances without a herd running to the fastest (Mitzenmacher, "The power of
 * two choices"; finagle's peak EWMA). Its cost does not depend on the number of instances.
 */
export class PowerOfTwoBalancer<Choice extends Member> implements Balancer<Choice> {
  pick(choices: readonly Choice[], context: PickContext): Choice {
    if (choices.length === 1) return choices[0]!
    const at = sampleIndex(choices, context)
    const first = choices[at]!
    const second = choices[otherIndex(choices, at, context)]!
    const firstWeight = weightNow(first, context.nowMs, context.warmUpMs)
    const secondWeight = weightNow(second, context.nowMs, context.warmUpMs)
    const enough = firstWeight === secondWeight ? 1 : CLEARLY_CHEAPER
    return costMs(second, secondWeight, context) < enough * costMs(first, firstWeight, context)
      ? second
      : first
  }
}

/** An instance of half the weight is as loaded with one call as the other with two. */
function costMs({ load }: Member, weight: number, { nowMs, weightMax }: PickContext): number {
  return load.costMs(nowMs, (load.inFlight * weightMax) / weight)
}

/** A place in proportion to the weights: the whole part of a ticket is the place, the fraction must fit the weight. */
function sampleIndex(choices: readonly Member[], context: PickContext): number {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const ticket = (context.random() / 0x1_0000_0000) * choices.length
    const index = Math.floor(ticket)
    if ((ticket - index) * context.weightMax < weightNow(choices[index]!, context.nowMs, context.warmUpMs))
      return index
  }
  return weightedIndex(choices, context)
}

/** A second place that differs from the first. */
function otherIndex(choices: readonly Member[], first: number, context: PickContext): number {
  if (choices.length === 2) return 1 - first
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const index = sampleIndex(choices, context)
    if (index !== first) return index
  }
  return (first + 1 + (context.random() % (choices.length - 1))) % choices.length
}
