import type { Member } from '../member.ts'
import { targetTicketOf } from './key-owner.ts'
import {
  fitsTarget,
  matchesCall,
  type RoutedCall,
  type RouteTarget,
  type RoutingRule,
  TARGET_WEIGHT_DEFAULT,
} from './routing-rule.ts'
import { Subset } from './subset.ts'

/** A registered instance, which need not accept calls. */
export type Registered = Pick<Member, 'version' | 'tags'>

/** A lane's instances, and for each rule those of each of its targets. */
interface Lane<Choice extends Member> {
  readonly all: Subset<Choice>
  readonly targets: readonly (readonly Subset<Choice>[])[]
}

/**
 * Selects the candidate instances of a call: first by lane (tag routing), then by the first matching rule. All subsets
 * are precomputed when the instances or the rules change. With `registered`, a lane consists of the lowest major version that
 * is registered in it, and only a target that names a version reaches another one.
 */
export class Router<Choice extends Member> {
  /** The members that any call can reach. */
  readonly members: readonly Choice[]
  readonly #registered: readonly Registered[] | undefined
  readonly #rules: readonly RoutingRule[]
  readonly #zone: string
  readonly #main: Lane<Choice>
  readonly #lanes = new Map<string, Lane<Choice>>()
  readonly #empty: Subset<Choice>

  constructor(
    members: readonly Choice[],
    rules: readonly RoutingRule[],
    zone: string,
    registered: readonly Registered[] | undefined,
  ) {
    this.#registered = registered
    this.#rules = rules
    this.#zone = zone
    this.#empty = new Subset<Choice>([], zone)
    const tags = new Set(members.map(({ tags }) => tags['tag']))
    for (const tag of tags) if (tag !== undefined) this.#lanes.set(tag, this.#lane(members, tag))
    this.#main = this.#lane(members, undefined)

    const subsets = [this.#main, ...this.#lanes.values()].flatMap(({ all, targets }) => [
      all,
      ...targets.flat(),
    ])
    const reachable = new Set(subsets.flatMap((subset) => subset.members))
    this.members = members.filter((member) => reachable.has(member))
  }

  /** Returns the candidates; empty if no instance fits a required tag, or a rule with `ifNone: 'refuse'`. */
  route(call: RoutedCall | undefined, random: () => number): Subset<Choice> {
    if (call?.tagRequired && call.tag !== undefined && !this.#lanes.has(call.tag)) return this.#empty
    // A lane without instances of its own is served by the main one.
    const lane = (call?.tag === undefined ? undefined : this.#lanes.get(call.tag)) ?? this.#main
    if (call === undefined) return lane.all
    for (let i = 0; i < this.#rules.length; i++) {
      const rule = this.#rules[i]!
      if (rule.when === undefined || matchesCall(rule.when, call))
        return this.#target(lane, i, rule, sampleTarget(rule.to, call, random))
    }
    return lane.all
  }

  #target(lane: Lane<Choice>, at: number, rule: RoutingRule, target: number): Subset<Choice> {
    const subset = lane.targets[at]![target]!
    if (subset.members.length > 0) return subset
    return rule.ifNone === 'refuse' ? this.#empty : lane.all
  }

  #lane(all: readonly Choice[], tag: string | undefined): Lane<Choice> {
    const isInLane = ({ tags }: Registered): boolean => tags['tag'] === tag
    const members = all.filter(isInLane)
    const usual = this.#registered ? ofLowestMajor(members, this.#registered.filter(isInLane)) : members
    const subset = (target: RouteTarget): Subset<Choice> =>
      new Subset(
        (target.version === undefined ? usual : members).filter((member) => fitsTarget(target, member)),
        this.#zone,
      )
    return { all: new Subset(usual, this.#zone), targets: this.#rules.map(({ to }) => to.map(subset)) }
  }
}

function ofLowestMajor<Choice extends Member>(
  members: readonly Choice[],
  registered: readonly Registered[],
): readonly Choice[] {
  const majorOf = ({ version }: Registered): number => Number.parseInt(version, 10) || 0
  const lowest = registered.reduce((least, one) => Math.min(least, majorOf(one)), Number.POSITIVE_INFINITY)
  return members.filter((member) => majorOf(member) === lowest)
}

function sampleTarget(
  targets: readonly RouteTarget[],
  { idempotencyKey }: RoutedCall,
  random: () => number,
): number {
  if (targets.length === 1) return 0
  let total = 0
  for (const { weight = TARGET_WEIGHT_DEFAULT } of targets) total += weight
  const drawn = idempotencyKey === undefined ? random() : targetTicketOf(idempotencyKey)
  let ticket = (drawn / 0x1_0000_0000) * total
  for (let i = 0; i < targets.length; i++) {
    ticket -= targets[i]!.weight ?? TARGET_WEIGHT_DEFAULT
    if (ticket < 0) return i
  }
  return targets.length - 1
}
