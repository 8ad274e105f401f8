import type { Member } from '../member.ts'
import type { Balancer, PickContext } from './balancer.ts'
import { HashRing } from './hash-ring.ts'
import { PowerOfTwoBalancer } from './power-of-two.ts'

/** No instance gets more than this multiple of its fair share of the attempts in flight. */
export const LOAD_BOUND = 1.25

/**
 * Sends calls with the same key to the same instance, or to the next on the ring if that one is full (Mirrokni, Thorup,
 * Zadimoghaddam, "Consistent hashing with bounded loads"). Calls without a key use p2c.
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

  ownerOf(choices: readonly Choice[], { hashKey }: PickContext): Choice | undefined {
    return hashKey === undefined ? undefined : this.#ring.walk(hashKey, (member) => choices.includes(member))
  }
}

/** Returns a test for spare capacity. Some member always passes, because the bound is above the fair share. */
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
