import type { Member } from '../member.ts'

/** Own-zone instances take all calls of their zone until more than two in seven of them are out. */
export const ZONE_OVERPROVISION = 1.4
/** While somebody is out, all are looked at this often, ms: so late may one come back. */
export const HEALTH_POLL_MS = 20

/** Members that calls of one kind may go to; made when members or rules change, not for each call. */
export class Subset<Choice extends Member> {
  readonly members: readonly Choice[]
  readonly weightMax: number
  /** When the warmest of them started. */
  readonly oldestMs: number
  readonly #zone: string
  readonly #nearWeight: number
  /** Those that were well when they were last looked at; everybody if nobody was. */
  #healthy: readonly Choice[]
  /** Of these, those in the caller's own zone. */
  #near: readonly Choice[]
  #allUnhealthy = false
  /** Part of the calls that stays in the zone. */
  #nearShare: number
  #freshUntilMs = Number.POSITIVE_INFINITY

  constructor(members: readonly Choice[], zone: string) {
    this.members = members
    // Not by one call with all of them: who writes to the registry decides how many there are.
    this.weightMax = members.reduce((most, { weight }) => Math.max(most, weight), 0)
    this.oldestMs = members.reduce(
      (least, { startedMs }) => Math.min(least, startedMs),
      Number.POSITIVE_INFINITY,
    )
    this.#zone = zone
    this.#healthy = members
    this.#near = this.#nearestOf(members)
    this.#nearWeight = totalWeight(this.#near)
    this.#nearShare = this.#near.length > 0 ? 1 : 0
  }

  /** Nobody is out, or it was looked at a moment ago. */
  isFresh(nowMs: number): boolean {
    return nowMs < this.#freshUntilMs
  }

  /** Nobody is well: whoever is drawn must do. */
  get allUnhealthy(): boolean {
    return this.#allUnhealthy
  }

  /** Finds out who is well. */
  refresh(nowMs: number, admits: (member: Choice) => boolean): void {
    const healthy = this.members.filter(admits)
    const all = healthy.length === this.members.length
    this.#freshUntilMs = all ? Number.POSITIVE_INFINITY : nowMs + HEALTH_POLL_MS
    this.#allUnhealthy = healthy.length === 0
    this.#healthy = all || healthy.length === 0 ? this.members : healthy
    this.#near = this.#nearestOf(healthy)
    this.#nearShare = (ZONE_OVERPROVISION * totalWeight(this.#near)) / this.#nearWeight
  }

  /** Whom this call goes to: a zone that lost much shares its calls with all others. */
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
