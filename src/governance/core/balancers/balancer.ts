import type { Member } from '../member.ts'

/** Chooses among members that may all be called. Each user of a service has a balancer of its own. */
export interface Balancer<Choice extends Member> {
  /** All members of the service, whenever they change; before the first `pick`. */
  update?(members: readonly Choice[]): void
  /** `choices` has at least one member, each with a weight above 0. Keeps neither argument. */
  pick(choices: readonly Choice[], context: PickContext): Choice
}

/** What a choice may depend on besides the members. */
export interface PickContext {
  readonly nowMs: number
  /** Draws a uniform integer below 2^32. */
  readonly random: () => number
  readonly warmUpMs: number
  /** No choice weighs more now. */
  readonly weightMax: number
  /** Calls with the same key belong to the same instance; undefined if it does not matter. */
  readonly hashKey: string | undefined
}
