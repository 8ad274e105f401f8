import { FenbuError } from '../../platform/base/index.ts'
import { checkLimitStore, type LimitStore } from '../shared-limits/limit-store.ts'
import type { RuleSource } from './rule-source.ts'

/**
 * Refuses a start with unusable rules from code or a file, which are deployed with the process. Rules in an engine never
 * refuse it: one mistake there would keep every process from restarting.
 *
 * Throws the problem of the source with the source's name, or `OPTION_INVALID` for a shared limit of this side without a store.
 */
export function checkLocalRules(
  source: RuleSource | undefined,
  side: 'consumer' | 'provider',
  store: LimitStore | undefined,
): void {
  if (!isLocal(source)) return

  const { name, current, problem } = source
  if (current !== undefined) checkLimitStore(name, current.book.limitsOf(side), store)
  else if (problem !== undefined) {
    const text = `the process does not start without its governance rules; correct ${name}, or remove the option rules: ${problem.message}`
    throw new FenbuError(problem.code, problem.outcome, text, { cause: problem })
  }
}

/** Waits for the first read of a file, and then does `checkLocalRules`. */
export async function awaitLocalRules(
  source: RuleSource | undefined,
  side: 'consumer' | 'provider',
  store: LimitStore | undefined,
): Promise<void> {
  // The source has logged its problem, and the check decides whether that refuses the start.
  if (isLocal(source)) await source.ready().catch(() => undefined)
  checkLocalRules(source, side, store)
}

function isLocal(source: RuleSource | undefined): source is RuleSource {
  return source !== undefined && 'isLocal' in source && source.isLocal === true
}
