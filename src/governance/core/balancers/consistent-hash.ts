import type { Member } from '../member.ts'
import type { Balancer, PickContext } from './balancer.ts'
import { HashRing } from './hash-ring.ts'
import { PowerOfTwoBalancer } from './power-of-two.ts'

/** Nobody has more than this times its fair share of the attempts under way. */
export const LOAD_BOUND = 1.25

/**
 * Calls with the same key go to the same instance, unless that is full: then to the next on the ring (Mirrokni,
 * Thorup, Zadimoghaddam, "Consistent hashing with bounded loads"). Calls without a key go where answers are fastest.
 */
export class ConsistentHashBalancer<Choice extends Member> implements Balancer<Choice> {
  readonly #keyless = new PowerOfTwoBalancer<Choice>()
  #members = 0
  #ring = new HashRing<Choice>([])

  update(members: readonly Choice[]): void {
    this.#members = members.length
    this.#ring = new HashRing(members)
  }

  pick(choices: readonly Choice[], context: PickContext): Choice {
    if (context.hashKey === undefined) return this.#keyless.pick(choices, context)
    const all = choices.length === this.#members
    const hasCapacity = capacityCheck(choices)
    const accepts = all ? hasCapacity : (member: Choice) => choices.includes(member) && hasCapacity(member)
    return this.#ring.walk(context.hashKey, accepts) ?? this.#keyless.pick(choices, context)
  }
}

/** Who may take one more: somebody always may, because the bound is above the fair share. */
function capacityCheck(choices: readonly Member[]): (member: Member) => boolean {
  let weight = 0
  let inFlight = 1
  for (const choice of choices) {
    weight += choice.weight
    inFlight += choice.load.inFlight
  }
  const perWeight = (LOAD_BOUND * inFlight) / weight
  return (member) => member.load.inFlight < Math.ceil(perWeight * member.weight)
}
