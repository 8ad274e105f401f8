import { BALANCER_NAMES } from '../balancers/balancers.ts'
import { PRIORITIES } from '../capacity/priority.ts'
import { LAST_GOOD_DEFAULTS, LAST_GOOD_ENTRIES_MAX } from '../degradation/last-good-answers.ts'
import { Fields } from '../fields.ts'
import { RETRIES_DEFAULT, RETRIES_MAX } from '../modes/failover.ts'
import { POLICY_FIELDS, rejectionOf, resolvePolicy } from '../policy.ts'
import { RETRY_BUDGET_DEFAULTS, resolveRetryBudgetOptions } from '../retry/retry-budget.ts'
import { checkRoutingRules } from '../routing/routing-rule.ts'
import type { EffectiveRules, FallbackRule, MockRule } from './rule.ts'
import { RULE_SIDES, type RuleSelector, type RuleSide } from './rule.ts'
import { NAME_LENGTH_MAX } from './selector.ts'

/** A validated rule. */
export interface ResolvedRule {
  readonly selector: RuleSelector
  readonly side: RuleSide
  readonly settings: EffectiveRules
  /** The reason if the rule rejects every call. */
  readonly rejection: string | undefined
}

const SELECTORS = ['service', 'method', 'group'] as const
const OTHER_FIELDS = ['retries', 'balancer', 'routing', 'fallback', 'mock', 'priority'] as const
const KNOWN = [...SELECTORS, 'side', 'note', ...POLICY_FIELDS, ...OTHER_FIELDS]
/**
 * Fields that do not apply to a side: a provider picks no instances, and a consumer cannot measure the provider's event
 * loop.
 */
const NOT_FOR: Readonly<Record<RuleSide, readonly string[]>> = {
  consumer: ['shedding'],
  provider: ['breaker', 'timeoutMs', 'retries', 'balancer', 'routing', 'fallback', 'mock'],
}

export function resolveRule(path: string, input: unknown): ResolvedRule {
  const fields = new Fields(path, input, KNOWN)
  const side = fields.oneOf('side', RULE_SIDES[0], RULE_SIDES)
  for (const name of NOT_FOR[side])
    if (fields.has(name)) throw fields.contradiction(`${name} is not for side ${side}`)
  if (fields.has('note')) fields.text('note')
  const policy = resolvePolicy(fields)
  const settings = { ...present(policy), ...others(fields) } as EffectiveRules
  if (Object.keys(settings).length === 0)
    throw fields.contradiction('it selects calls but sets nothing for them')
  return { selector: selectorOf(fields), side, settings, rejection: rejectionOf(policy) }
}

function present({ limits, ...policy }: ReturnType<typeof resolvePolicy>): EffectiveRules {
  const given = Object.entries(policy).filter(([, value]) => value !== undefined)
  return { ...Object.fromEntries(given), ...(limits.length > 0 && { limits }) }
}

function others(fields: Fields): EffectiveRules {
  return {
    ...(fields.has('retries') && { retries: retriesOf(`${fields.path}.retries`, fields.value('retries')) }),
    ...(fields.has('balancer') && { balancer: fields.oneOf('balancer', undefined, BALANCER_NAMES) }),
    ...(fields.has('routing') && {
      routing: checkRoutingRules(`${fields.path}.routing`, fields.value('routing')),
    }),
    ...(fields.has('fallback') && {
      fallback: answerOf(`${fields.path}.fallback`, fields.value('fallback'), ['value', 'last-good']),
    }),
    ...(fields.has('mock') && {
      mock: answerOf(`${fields.path}.mock`, fields.value('mock'), ['value']) as MockRule,
    }),
    ...(fields.has('priority') && { priority: fields.oneOf('priority', undefined, PRIORITIES) }),
  }
}

function retriesOf(path: string, input: unknown): NonNullable<EffectiveRules['retries']> {
  const fields = new Fields(path, input, ['max', ...Object.keys(RETRY_BUDGET_DEFAULTS)])
  const budget = Object.fromEntries(
    Object.keys(RETRY_BUDGET_DEFAULTS)
      .filter((name) => fields.has(name))
      .map((name) => [name, fields.value(name)]),
  )
  return {
    max: fields.wholeNumber('max', RETRIES_DEFAULT, 0, RETRIES_MAX),
    ...resolveRetryBudgetOptions(path, budget),
  }
}

function answerOf(path: string, input: unknown, types: readonly FallbackRule['type'][]): FallbackRule {
  const type = new Fields(path, input, ['type', 'value', 'entriesMax', 'maxAgeMs']).oneOf(
    'type',
    undefined,
    types,
  )
  if (type === 'value') {
    const fields = new Fields(path, input, ['type', 'value'])
    if (!fields.has('value')) throw fields.invalid('value', 'any JSON')
    return { type, value: fields.value('value') }
  }
  const fields = new Fields(path, input, ['type', 'entriesMax', 'maxAgeMs'])
  return {
    type,
    entriesMax: fields.wholeNumber('entriesMax', LAST_GOOD_DEFAULTS.entriesMax, 1, LAST_GOOD_ENTRIES_MAX),
    maxAgeMs: fields.durationMs('maxAgeMs', LAST_GOOD_DEFAULTS.maxAgeMs),
  }
}

function selectorOf(fields: Fields): RuleSelector {
  const given = SELECTORS.filter((name) => fields.has(name))
  for (const name of given) {
    const text = fields.text(name)
    const star = text.indexOf('*')
    if (text === '*') throw fields.invalid(name, 'a name, or left out for any')
    if (text.length > NAME_LENGTH_MAX || (star >= 0 && star < text.length - 1))
      throw fields.invalid(name, `up to ${NAME_LENGTH_MAX} characters, a * only at the end`)
  }
  return Object.fromEntries(given.map((name) => [name, fields.value(name)])) as RuleSelector
}
