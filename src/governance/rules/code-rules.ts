import { RuleBook, type RuleDocument } from '../core/index.ts'
import { closedError, RuleHolder } from './rule-holder.ts'
import type { RuleSource } from './rule-source.ts'

export interface CodeRules extends RuleSource {
  /** Replaces the rules at once. If they are invalid, throws a `RulesError` and keeps the old ones. */
  set(document: RuleDocument): void
}

/** Creates a rule source from a document in code. Throws a `RulesError`. */
export function rulesFromCode(document: RuleDocument): CodeRules {
  const source = new CodeRuleSource('rules from code')
  source.set(document)
  return source
}

class CodeRuleSource extends RuleHolder implements CodeRules {
  /** For `checkLocalRules`. */
  readonly isLocal = true
  #version = 0

  set(document: RuleDocument): void {
    if (this.closed) throw closedError(this.name)
    // The JSON round trip limits code to what a file can express, and copies the object.
    this.offer(this.#version + 1, () => RuleBook.parse(JSON.stringify(document) ?? ''))
    if (this.problem) throw this.problem
    this.#version++
  }

  /** `set` throws the problem instead. */
  protected override report(): void {}

  protected async stop(): Promise<void> {}
}
