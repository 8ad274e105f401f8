import type { Member } from '../member.ts'

/** A load-balancing algorithm. Each consumer of a service has its own balancer. */
export interface Balancer<Choice extends Member> {
  /** Receives all members of the service before the first `pick`, and after each change. */
  update?(members: readonly Choice[]): void
  /** Picks one of `choices`, which is not empty and has only positive weights. Must not retain its arguments. */
  pick(choices: readonly Choice[], context: PickContext): Choice
  /**
   * Returns the member to which the balancer ties this call, whatever the load, or undefined if there is none. It takes the place
   * of the owner of an idempotency key, so all consumers must get the same one.
   */
  ownerOf?(choices: readonly Choice[], context: PickContext): Choice | undefined
}

/** Inputs of a pick besides the members. */
export interface PickContext {
  readonly nowMs: number
  /** Returns a uniform random integer below 2^32. */
  readonly random: () => number
  readonly warmUpMs: number
  /** Upper bound of the current weights. */
  readonly weightMax: number
  /** Key for consistent hashing; undefined if the call has none. */
  readonly hashKey: string | undefined
}
