import { checkKnownOptions, invalidOption } from '../../../platform/base/index.ts'
import type { Member } from '../member.ts'

/** The properties of a call that routing uses. */
export interface RoutedCall {
  readonly method: string
  /** The call's lane; undefined for the main lane. */
  readonly tag?: string | undefined
  /** True if the main lane must not stand in for a lane without instances. */
  readonly tagRequired?: boolean | undefined
  /** For consistent hashing. */
  readonly hashKey?: string | undefined
  /** If present, it determines the rule's target and the instance. */
  readonly idempotencyKey?: string | undefined
  readonly metadata?: Readonly<Record<string, string>> | undefined
}

/** Selects calls; all given conditions must match. */
export interface CallMatch {
  /** A name, or a prefix followed by `*`. */
  readonly method?: string
  /** Entries that the call's metadata must have. */
  readonly metadata?: Readonly<Record<string, string>>
}

/** Selects instances; all given conditions must match. */
export interface RouteTarget {
  /** Share of the calls relative to the rule's other targets, 0 to 10,000. Default 100. */
  readonly weight?: number
  /** A version or a version prefix: `1.4` matches every 1.4.x. */
  readonly version?: string
  /** The zone that an instance must be in. */
  readonly zone?: string
  /** Entries that an instance's metadata must have. */
  readonly tags?: Readonly<Record<string, string>>
}

/**
 * Sends matching calls to the targets in proportion to their weights. One target gives conditional routing, and two a
 * canary release. The first matching rule applies.
 */
export interface RoutingRule {
  /** Default every call. */
  readonly when?: CallMatch
  /** The targets that share the matching calls. */
  readonly to: readonly RouteTarget[]
  /** Action if no instance fits the target: use `all` instances (default), or `refuse` the call. */
  readonly ifNone?: 'all' | 'refuse'
}

const RULES_MAX = 256
const TARGETS_MAX = 32
export const TARGET_WEIGHT_DEFAULT = 100
const TARGET_WEIGHT_MAX = 10_000

export function matchesCall({ method, metadata }: CallMatch, call: RoutedCall): boolean {
  if (method !== undefined && !matchesName(method, call.method)) return false
  return metadata === undefined || includesAll(call.metadata ?? {}, metadata)
}

export function fitsTarget({ version, zone, tags }: RouteTarget, member: Member): boolean {
  if (version !== undefined && member.version !== version && !member.version.startsWith(`${version}.`))
    return false
  if (zone !== undefined && member.zone !== zone) return false
  return tags === undefined || includesAll(member.tags, tags)
}

/** Checks rules that come from outside. Throws `OPTION_INVALID` or `OPTION_UNKNOWN` with the path of what is wrong. */
export function checkRoutingRules(where: string, rules: unknown): readonly RoutingRule[] {
  if (!Array.isArray(rules) || rules.length > RULES_MAX)
    throw invalidOption(where, 'rules', rules, `a list of at most ${RULES_MAX} rules`)
  rules.forEach((rule, i) => {
    checkRule(`${where}: rules[${i}]`, rule)
  })
  return rules
}

function checkRule(where: string, rule: unknown): void {
  const { when, to, ifNone } = checkedObject(where, 'rule', rule, ['when', 'to', 'ifNone'])
  if (when !== undefined) checkMatch(where, when)
  if (!Array.isArray(to) || to.length === 0 || to.length > TARGETS_MAX)
    throw invalidOption(where, 'to', to, `a list of 1 to ${TARGETS_MAX} targets`)
  const weights = to.map((target, i) => checkedWeight(`${where}.to[${i}]`, target))
  if (weights.every((weight) => weight === 0))
    throw invalidOption(where, 'to', to, 'at least one target with a weight above 0')
  if (ifNone !== undefined && ifNone !== 'all' && ifNone !== 'refuse')
    throw invalidOption(where, 'ifNone', ifNone, 'all, refuse')
}

function checkMatch(where: string, when: unknown): void {
  const { method, metadata } = checkedObject(where, 'when', when, ['method', 'metadata'])
  checkText(`${where}.when`, 'method', method)
  checkTexts(`${where}.when`, 'metadata', metadata)
}

function checkedWeight(where: string, target: unknown): number {
  const known = ['weight', 'version', 'zone', 'tags']
  const {
    weight = TARGET_WEIGHT_DEFAULT,
    version,
    zone,
    tags,
  } = checkedObject(where, 'target', target, known)
  checkText(where, 'version', version)
  checkText(where, 'zone', zone)
  checkTexts(where, 'tags', tags)
  if (typeof weight !== 'number' || !(weight >= 0 && weight <= TARGET_WEIGHT_MAX))
    throw invalidOption(where, 'weight', weight, `a number from 0 to ${TARGET_WEIGHT_MAX}`)
  return weight
}

function checkedObject(
  where: string,
  name: string,
  value: unknown,
  known: readonly string[],
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw invalidOption(where, name, value, 'an object')
  checkKnownOptions(where, value, known)
  return value as Readonly<Record<string, unknown>>
}

function checkText(where: string, name: string, value: unknown): void {
  if (value !== undefined && (typeof value !== 'string' || value === ''))
    throw invalidOption(where, name, value, 'a non-empty string')
}

function checkTexts(where: string, name: string, value: unknown): void {
  if (value === undefined) return
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw invalidOption(where, name, value, 'an object of strings')
  for (const [key, text] of Object.entries(value))
    if (typeof text !== 'string') throw invalidOption(where, `${name}.${key}`, text, 'a string')
}

function matchesName(pattern: string, name: string): boolean {
  return pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}

function includesAll(
  given: Readonly<Record<string, string>>,
  asked: Readonly<Record<string, string>>,
): boolean {
  for (const key in asked) if (given[key] !== asked[key]) return false
  return true
}
