import { RULE_SIDES, type RuleSelector, type RuleSide, type RuleTarget } from './rule.ts'

/** Encodes a selector as a key. Two rules with the same key would conflict. */
export function selectorKey(side: RuleSide, { service, method, group }: RuleSelector): string {
  return JSON.stringify([side, service ?? '*', method ?? '*', group ?? '*'])
}

/** Describes a selector for messages: `calls to order.buy of group cn`. */
export function selectorInWords(
  side: RuleSide = RULE_SIDES[0],
  { service, method, group }: RuleSelector,
): string {
  const what = `${service ?? '*'}.${method ?? '*'}${group === undefined ? '' : ` of group ${group}`}`
  return side === 'consumer' ? `calls to ${what}` : `calls served by ${what}`
}

export function selects(selector: RuleSelector, target: RuleTarget): boolean {
  return (
    matches(selector.service, target.service) &&
    matches(selector.method, target.method) &&
    matches(selector.group, target.group)
  )
}

/** Below 0 if the first is the less specific. */
export function compareSpecificity(one: RuleSelector, other: RuleSelector): number {
  return (
    specificity(one.service) - specificity(other.service) ||
    specificity(one.method) - specificity(other.method) ||
    specificity(one.group) - specificity(other.group)
  )
}

function matches(pattern: string | undefined, name: string): boolean {
  if (pattern === undefined) return true
  return pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}

/** An exact name beats every prefix. */
function specificity(pattern: string | undefined): number {
  if (pattern === undefined) return -1
  return pattern.endsWith('*') ? pattern.length - 1 : NAME_LENGTH_MAX + 1
}

export const NAME_LENGTH_MAX = 200
