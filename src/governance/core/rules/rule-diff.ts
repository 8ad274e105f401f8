import type { Rule, RuleDocument } from './rule.ts'
import { selectorInWords, selectorKey } from './selector.ts'

/** Describes the differences between two documents, one sentence each; empty if they are equivalent. */
export function diffRules(before: RuleDocument, after: RuleDocument): readonly string[] {
  const [old, now] = [bySelector(before), bySelector(after)]
  const sentences: string[] = []
  for (const [key, rule] of old)
    if (!now.has(key)) sentences.push(`${name(rule)}: the rule is removed (${settingsOf(rule)})`)
  for (const [key, rule] of now) {
    const former = old.get(key)
    if (former === undefined) sentences.push(`${name(rule)}: a new rule (${settingsOf(rule)})`)
    else sentences.push(...changes(name(rule), leaves(content(former)), leaves(content(rule))))
  }
  const force = [before.force === true, after.force === true]
  if (force[0] !== force[1])
    sentences.push(
      force[1]
        ? 'rules that reject every call are allowed now'
        : 'rules that reject every call are refused now',
    )
  return sentences
}

function changes(
  label: string,
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): readonly string[] {
  const removed = [...before]
    .filter(([path]) => !after.has(path))
    .map(([path, value]) => `${label}: ${path} is removed (was ${value})`)
  const others = [...after].flatMap(([path, value]) => {
    const former = before.get(path)
    if (former === undefined) return [`${label}: ${path} is now ${value}`]
    return former === value ? [] : [`${label}: ${path} changes from ${former} to ${value}`]
  })
  return [...removed, ...others]
}

function bySelector(document: RuleDocument): ReadonlyMap<string, Rule> {
  return new Map(document.rules.map((rule) => [selectorKey(rule.side ?? 'consumer', rule), rule]))
}

function name(rule: Rule): string {
  return selectorInWords(rule.side, rule)
}

function settingsOf(rule: Rule): string {
  return [...leaves(content(rule))].map(([path, value]) => `${path} ${value}`).join(', ')
}

function content({ service: _s, method: _m, group: _g, side: _side, ...rest }: Rule): object {
  return rest
}

/** Flattens an object into values by path. A fallback or mock value counts as one leaf. */
function leaves(value: unknown, path = ''): ReadonlyMap<string, string> {
  const isAnswer = /(?:fallback|mock)\.value$/.test(path)
  if (typeof value !== 'object' || value === null || isAnswer || Object.keys(value).length === 0)
    return new Map([[path, JSON.stringify(value)]])
  const below = Object.entries(value).map(([key, inner]) => {
    const step = Array.isArray(value) ? `[${key}]` : path === '' ? key : `.${key}`
    return leaves(inner, path + step)
  })
  return new Map(below.flatMap((map) => [...map]))
}
