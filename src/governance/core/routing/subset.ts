import type { Member } from '../member.ts'

/** Overprovisioning factor: calls stay in the caller's zone while at least 5/7 of its weight is healthy. */
export const ZONE_OVERPROVISION = 1.4
/**
 * Interval at which health is re-evaluated while an instance is unhealthy, in ms. It bounds the delay of its return.
 */
export const HEALTH_POLL_MS = 20

/**
 * The candidates of one route, with cached health and zone preference. It is rebuilt only when members or rules change.
 */
export class Subset<Choice extends Member> {
  readonly members: readonly Choice[]
  readonly weightMax: number
  /** Start time of the oldest member. */
  readonly oldestMs: number
  /** True if no member keeps idempotency keys, so that a repeat need not reach the same one. */
  readonly ignoresKeys: boolean
  readonly #zone: string
  readonly #nearWeight: number
  /** Members that were healthy at the last refresh; all members if none was. */
  #healthy: readonly Choice[]
  /** The healthy members in the caller's zone. */
  #near: readonly Choice[]
  #allUnhealthy = false
  /** Part of the calls that stays in the zone. */
  #nearShare: number
  #freshUntilMs = Number.POSITIVE_INFINITY

  constructor(members: readonly Choice[], zone: string) {
    this.members = members
    // No spread into `Math.max`: the registry determines the number of members, which could overflow the stack.
    this.weightMax = members.reduce((most, { weight }) => Math.max(most, weight), 0)
    this.oldestMs = members.reduce(
      (least, { startedMs }) => Math.min(least, startedMs),
      Number.POSITIVE_INFINITY,
    )
    this.ignoresKeys = members.every(({ ignoresKeys }) => ignoresKeys)
    this.#zone = zone
    this.#healthy = members
    this.#near = this.#nearestOf(members)
    this.#nearWeight = totalWeight(this.#near)
    this.#nearShare = this.#near.length > 0 ? 1 : 0
  }

  /** True if all members were healthy at the last refresh, or it was recent. */
  isFresh(nowMs: number): boolean {
    return nowMs < this.#freshUntilMs
  }

  /** True if no member is healthy, in which case any may be picked. */
  get allUnhealthy(): boolean {
    return this.#allUnhealthy
  }

  /** Re-evaluates the health of all members. */
  refresh(nowMs: number, admits: (member: Choice) => boolean): void {
    const healthy = this.members.filter(admits)
    const all = healthy.length === this.members.length
    this.#freshUntilMs = all ? Number.POSITIVE_INFINITY : nowMs + HEALTH_POLL_MS
    this.#allUnhealthy = healthy.length === 0
    this.#healthy = all || healthy.length === 0 ? this.members : healthy
    this.#near = this.#nearestOf(healthy)
    this.#nearShare = (ZONE_OVERPROVISION * totalWeight(this.#near)) / this.#nearWeight
  }

  /** Returns the candidates of one call. A degraded zone spills part of its calls to all zones. */
  preferred(random: () => number): readonly Choice[] {
    if (this.#near.length === 0) return this.#healthy
    return this.#nearShare >= 1 || random() / 0x1_0000_0000 < this.#nearShare ? this.#near : this.#healthy
  }

  #nearestOf(members: readonly Choice[]): readonly Choice[] {
    return this.#zone === '' ? [] : members.filter((member) => member.zone === this.#zone)
  }
}

function totalWeight(members: readonly Member[]): number {
  return members.reduce((sum, { weight }) => sum + weight, 0)
}
