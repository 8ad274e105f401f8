import type { ResolvedLimitOptions } from '../limits/limit-options.ts'
import type { ResolvedRule } from './resolve-rule.ts'
import type { EffectiveRules, RuleDocument, RuleTarget } from './rule.ts'
import { checkRules, parseRules } from './rule-document.ts'
import { compareSpecificity, selectorInWords, selects } from './selector.ts'

/** Size of the cache of resolved targets, which is cleared when full. */
const TARGETS_MAX = 10_000

/** An immutable, validated set of rules, which resolves the effective settings of each target. */
export class RuleBook {
  readonly document: RuleDocument
  /** The least specific first. */
  readonly #rules: readonly ResolvedRule[]
  readonly #found = new Map<string, EffectiveRules>()

  private constructor(document: RuleDocument, rules: readonly ResolvedRule[]) {
    this.document = document
    this.#rules = rules.toSorted((one, other) => compareSpecificity(one.selector, other.selector))
  }

  /** Validates a document. Throws a `RulesError`. */
  static of(document: unknown): RuleBook {
    const checked = checkRules(document)
    return new RuleBook(checked.document, checked.rules)
  }

  /** Parses and validates JSON text. Throws a `RulesError`. */
  static parse(text: string): RuleBook {
    const checked = parseRules(text)
    return new RuleBook(checked.document, checked.rules)
  }

  /** Returns the effective settings of a target. The result is cached. */
  rulesFor(target: RuleTarget): EffectiveRules {
    const key = [target.side, target.service, target.method, target.group].join('\u0000')
    const found = this.#found.get(key)
    if (found !== undefined) return found
    if (this.#found.size >= TARGETS_MAX) this.#found.clear()
    const matching = this.#rules
      .filter(({ side, selector }) => side === target.side && selects(selector, target))
      .map(({ settings }) => settings)
    const rules: EffectiveRules = Object.assign({}, ...matching)
    this.#found.set(key, rules)
    return rules
  }

  /** The rate limits of all rules of one side. */
  limitsOf(side: RuleTarget['side']): readonly ResolvedLimitOptions[] {
    return this.#rules.flatMap((rule) => (rule.side === side ? (rule.settings.limits ?? []) : []))
  }

  /** Describes the rule from which a target gets a setting, such as `calls to stock.*`. */
  ruleThatSets(setting: keyof EffectiveRules, target: RuleTarget): string | undefined {
    const rule = this.#rules.findLast(
      ({ side, selector, settings }) =>
        side === target.side && setting in settings && selects(selector, target),
    )
    return rule && selectorInWords(rule.side, rule.selector)
  }
}
