import type { ResolvedRule } from './resolve-rule.ts'
import type { EffectiveRules, RuleDocument, RuleTarget } from './rule.ts'
import { checkRules, parseRules } from './rule-document.ts'
import { compareSpecificity, selects } from './selector.ts'

/** Targets whose rules are remembered; more than this many methods start it anew. */
const TARGETS_MAX = 10_000

/** Checked rules, and what they say of each target. Never changes. */
export class RuleBook {
  readonly document: RuleDocument
  /** The least specific first. */
  readonly #rules: readonly ResolvedRule[]
  readonly #found = new Map<string, EffectiveRules>()

  private constructor(document: RuleDocument, rules: readonly ResolvedRule[]) {
    this.document = document
    this.#rules = rules.toSorted((one, other) => compareSpecificity(one.selector, other.selector))
  }

  /** Throws a `RulesError`. */
  static of(document: unknown): RuleBook {
    const checked = checkRules(document)
    return new RuleBook(checked.document, checked.rules)
  }

  /** Of JSON text. Throws a `RulesError`. */
  static parse(text: string): RuleBook {
    const checked = parseRules(text)
    return new RuleBook(checked.document, checked.rules)
  }

  /** The same object each time for the same target. */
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
}
