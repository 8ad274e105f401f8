import { warn } from '../../platform/telemetry/index.ts'
import type { RuleBook } from '../core/index.ts'

const SELECTORS = ['service', 'method', 'group'] as const
const NAMES_SHOWN = 10

/**
 * Warns of selectors that begin or end with white space, and so almost certainly select nothing. They are not
 * trimmed, because that would put a rule into force that has had no effect so far.
 */
export function warnOfPaddedNames({ document }: RuleBook, source: string): void {
  const padded = document.rules.flatMap((rule, at) =>
    SELECTORS.filter((key) => /^\s|\s\*?$/.test(rule[key] ?? '')).map(
      (key) => `rules[${at}].${key} is ${JSON.stringify(rule[key])}`,
    ),
  )
  if (padded.length === 0) return

  const more = padded.length > NAMES_SHOWN ? `, and ${padded.length - NAMES_SHOWN} more` : ''
  warn(
    `in the ${source}, ${padded.slice(0, NAMES_SHOWN).join(', ')}${more}; names are compared exactly, so remove the white space`,
    { type: 'FenbuRules' },
  )
}
