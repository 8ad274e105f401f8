import type { Member } from '../member.ts'
import {
  fitsTarget,
  matchesCall,
  type RoutedCall,
  type RouteTarget,
  type RoutingRule,
  TARGET_WEIGHT_DEFAULT,
} from './routing-rule.ts'
import { Subset } from './subset.ts'

/** A lane's instances, and for each rule those of each of its targets. */
interface Lane<Choice extends Member> {
  readonly all: Subset<Choice>
  readonly targets: readonly (readonly Subset<Choice>[])[]
}

/**
 * Selects the candidate instances of a call: first by lane (tag routing), then by the first matching rule. All subsets
 * are precomputed when the instances or the rules change.
 */
export class Router<Choice extends Member> {
  readonly #rules: readonly RoutingRule[]
  readonly #zone: string
  readonly #main: Lane<Choice>
  readonly #lanes = new Map<string, Lane<Choice>>()
  readonly #empty: Subset<Choice>

  constructor(members: readonly Choice[], rules: readonly RoutingRule[], zone: string) {
    this.#rules = rules
    this.#zone = zone
    this.#empty = new Subset<Choice>([], zone)
    const tags = new Set(members.map(({ tags }) => tags['tag']))
    for (const tag of tags) {
      const lane = members.filter((member) => member.tags['tag'] === tag)
      if (tag !== undefined) this.#lanes.set(tag, this.#lane(lane))
    }
    this.#main = this.#lane(members.filter((member) => member.tags['tag'] === undefined))
  }

  /** Returns the candidates; empty if no instance fits a required tag, or a rule with `ifNone: 'refuse'`. */
  route(call: RoutedCall | undefined, random: () => number): Subset<Choice> {
    if (call?.tagRequired && call.tag !== undefined && !this.#lanes.has(call.tag)) return this.#empty
    // A lane without instances of its own is served by the main one.
    const lane = (call?.tag === undefined ? undefined : this.#lanes.get(call.tag)) ?? this.#main
    if (call === undefined) return lane.all
    for (let i = 0; i < this.#rules.length; i++) {
      const rule = this.#rules[i]!
      if (rule.when === undefined || matchesCall(rule.when, call)) return this.#target(lane, i, rule, random)
    }
    return lane.all
  }

  #target(lane: Lane<Choice>, at: number, rule: RoutingRule, random: () => number): Subset<Choice> {
    const subset = lane.targets[at]![sampleTarget(rule.to, random)]!
    if (subset.members.length > 0) return subset
    return rule.ifNone === 'refuse' ? this.#empty : lane.all
  }

  #lane(members: readonly Choice[]): Lane<Choice> {
    const subset = (target: RouteTarget): Subset<Choice> =>
      new Subset(
        members.filter((member) => fitsTarget(target, member)),
        this.#zone,
      )
    return { all: new Subset(members, this.#zone), targets: this.#rules.map(({ to }) => to.map(subset)) }
  }
}

function sampleTarget(targets: readonly RouteTarget[], random: () => number): number {
  if (targets.length === 1) return 0
  let total = 0
  for (const { weight = TARGET_WEIGHT_DEFAULT } of targets) total += weight
  let ticket = (random() / 0x1_0000_0000) * total
  for (let i = 0; i < targets.length; i++) {
    ticket -= targets[i]!.weight ?? TARGET_WEIGHT_DEFAULT
    if (ticket < 0) return i
  }
  return targets.length - 1
}
