import { hash32 } from '../balancers/hash.ts'
import type { Member } from '../member.ts'

const OWNER_SEED = 0
const TARGET_SEED = 1

/**
 * Picks the member for an idempotency key by weighted rendezvous hashing (Schindelhauer and Schomaker, "Weighted distributed
 * hash tables"). It reads only ids and registered weights, so all consumers agree, and a member that joins or leaves moves
 * only its own keys. Consumers of different releases must agree too, so the hashes must not change. `choices` is not empty.
 */
export function ownerOfKey<Choice extends Member>(key: string, choices: readonly Choice[]): Choice {
  const seed = hash32(key, OWNER_SEED)
  let owner = choices[0]!
  let bestScore = 0
  for (const choice of choices) {
    const uniform = (hash32(choice.id, seed) + 0.5) / 0x1_0000_0000
    const score = choice.weight / -Math.log(uniform)
    if (score > bestScore) {
      owner = choice
      bestScore = score
    }
  }
  return owner
}

/** The integer below 2^32 that replaces a random one when a key chooses among the targets of a rule. */
export function targetTicketOf(key: string): number {
  return hash32(key, TARGET_SEED)
}
