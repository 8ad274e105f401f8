import { FenbuError, isFenbuError, optionError, recogniseAcrossCopies } from '../../../platform/base/index.ts'
import { GOVERNANCE_ERRORS, type GovernanceErrorCode } from '../errors.ts'
import { Fields } from '../fields.ts'
import { type ResolvedRule, resolveRule } from './resolve-rule.ts'
import { RULE_FORMAT, type RuleDocument } from './rule.ts'
import { selectorInWords, selectorKey } from './selector.ts'

const RULES_MAX = 1_000
/** Size limit of a document, so that it fits into a znode. */
export const RULES_CHARACTERS_MAX: number = 256 * 1024
const DEPTH_MAX = 32
/** Limit of problems listed in one error message. */
const PROBLEMS_SHOWN = 10

export interface RuleProblem {
  /** Location in the document: `rules[2].limit.perSecond`. */
  readonly path: string
  /** The path, the value found and the allowed values. */
  readonly reason: string
}

/** The error of a rejected rule document, with all its problems. */
export class RulesError extends FenbuError<GovernanceErrorCode> {
  static {
    recogniseAcrossCopies(RulesError, 'RulesError')
  }

  readonly problems: readonly RuleProblem[]

  constructor(code: 'GOVERNANCE_RULES_INVALID' | 'GOVERNANCE_RULES_REJECT_ALL', reasons: readonly string[]) {
    const shown = reasons.slice(0, PROBLEMS_SHOWN).join('; ')
    const more = reasons.length > PROBLEMS_SHOWN ? `; and ${reasons.length - PROBLEMS_SHOWN} more` : ''
    super(code, GOVERNANCE_ERRORS[code].outcome, `the rules were rejected: ${shown}${more}`)
    this.problems = reasons.map((reason) => ({ path: /^[^\s:]+/.exec(reason)?.[0] ?? '', reason }))
  }
}

/** Checks a document that is JSON text. Throws a `RulesError`. */
export function parseRules(text: string): {
  readonly document: RuleDocument
  readonly rules: readonly ResolvedRule[]
} {
  return checkRules(parsed(text))
}

/** Checks a document. Throws a `RulesError` that names every problem. */
export function checkRules(input: unknown): {
  readonly document: RuleDocument
  readonly rules: readonly ResolvedRule[]
} {
  const reasons: string[] = []
  const attempt = <Value>(check: () => Value): Value | undefined => {
    try {
      return check()
    } catch (error) {
      if (!isFenbuError(error)) throw error
      reasons.push(error.message)
      return undefined
    }
  }
  const document = attempt(() => checkEnvelope(input))
  if (document === undefined) throw new RulesError('GOVERNANCE_RULES_INVALID', reasons)
  const rules = document.rules.map((rule, at) => attempt(() => resolveRule(`rules[${at}]`, rule)))
  reasons.push(...duplicates(rules))
  if (reasons.length > 0) throw new RulesError('GOVERNANCE_RULES_INVALID', reasons)
  const resolved = rules.filter((rule) => rule !== undefined)
  const rejections = resolved.flatMap(({ rejection, side, selector }, at) =>
    rejection === undefined
      ? []
      : [`rules[${at}]: ${rejection}: all ${selectorInWords(side, selector)} would be refused`],
  )
  if (rejections.length > 0 && document.force !== true)
    throw new RulesError('GOVERNANCE_RULES_REJECT_ALL', rejections)
  return { document, rules: resolved }
}

function checkEnvelope(input: unknown): RuleDocument {
  const fields = new Fields('document', input, ['format', 'force', 'note', 'rules'])
  if (fields.value('format') !== RULE_FORMAT) throw fields.invalid('format', String(RULE_FORMAT))
  fields.boolean('force', false)
  if (fields.has('note')) fields.text('note')
  const rules = fields.value('rules')
  if (!Array.isArray(rules) || rules.length > RULES_MAX)
    throw fields.invalid('rules', `a list of up to ${RULES_MAX} rules`)
  return input as RuleDocument
}

function duplicates(rules: readonly (ResolvedRule | undefined)[]): string[] {
  const seen = new Map<string, number>()
  return rules.flatMap((rule, at) => {
    if (rule === undefined) return []
    const key = selectorKey(rule.side, rule.selector)
    const first = seen.get(key)
    seen.set(key, first ?? at)
    if (first === undefined) return []
    return [
      `rules[${at}]: it selects the same ${selectorInWords(rule.side, rule.selector)} as rules[${first}]; make them one`,
    ]
  })
}

function parsed(text: string): unknown {
  try {
    if (text.length > RULES_CHARACTERS_MAX)
      throw optionError(
        'OPTION_INVALID',
        `document: it is ${text.length} characters long; allowed: ${RULES_CHARACTERS_MAX}`,
      )
    if (depthOf(text) > DEPTH_MAX)
      throw optionError('OPTION_INVALID', `document: it is nested deeper than ${DEPTH_MAX} levels`)
    return JSON.parse(text, rejectProto)
  } catch (error) {
    const reason = text.includes('\0')
      ? 'it is not UTF-8 but perhaps UTF-16; save it as UTF-8'
      : String(error)
    throw new RulesError('GOVERNANCE_RULES_INVALID', [
      isFenbuError(error) ? error.message : `document: it is not JSON: ${reason}`,
    ])
  }
}

/** Rejects `__proto__`, which would set the prototype when the object is copied. */
function rejectProto(key: string, value: unknown): unknown {
  if (key === '__proto__')
    throw optionError('OPTION_INVALID', 'document: a key is __proto__; use another name')
  return value
}

/** Measures the nesting depth of JSON text without recursion, before it is parsed. */
function depthOf(text: string): number {
  let [depth, deepest, quoted] = [0, 0, false]
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (quoted && character === '\\') at++
    else if (character === '"') quoted = !quoted
    else if (quoted) continue
    else if (character === '[' || character === '{') deepest = Math.max(deepest, ++depth)
    else if (character === ']' || character === '}') depth--
  }
  return deepest
}
