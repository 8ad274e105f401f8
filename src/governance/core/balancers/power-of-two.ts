import type { Member } from '../member.ts'
import { weightNow } from '../warm-up.ts'
import type { Balancer, PickContext } from './balancer.ts'
import { weightedIndex } from './random.ts'

/** Rejection-sampling attempts before falling back to a linear scan. */
const TRIES_MAX = 8
/**
 * If the weights differ, the second sample wins only if it is clearly cheaper, so that weights still shape the traffic.
 */
const CLEARLY_CHEAPER = 0.7

/**
 * Power of two choices: samples two members by weight, and picks the one with the lower latency × calls in flight. This
 * avoids slow instances without herding onto the fastest (Mitzenmacher, "The power of two choices"; Finagle's peak
 * EWMA). A pick takes constant time.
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

/**
 * Samples an index by weight, with rejection sampling: the integer part of a ticket is the index, and the fraction must
 * fit the weight.
 */
function sampleIndex(choices: readonly Member[], context: PickContext): number {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const ticket = (context.random() / 0x1_0000_0000) * choices.length
    const index = Math.floor(ticket)
    if ((ticket - index) * context.weightMax < weightNow(choices[index]!, context.nowMs, context.warmUpMs))
      return index
  }
  return weightedIndex(choices, context)
}

/** Samples a second index that differs from the first. */
function otherIndex(choices: readonly Member[], first: number, context: PickContext): number {
  if (choices.length === 2) return 1 - first
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const index = sampleIndex(choices, context)
    if (index !== first) return index
  }
  return (first + 1 + (context.random() % (choices.length - 1))) % choices.length
}
