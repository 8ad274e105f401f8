import type { Clock } from '../platform/base/index.ts'
import { isLogging, log } from '../platform/telemetry/index.ts'

/**
 * Returns a function to call periodically, which checks the problems at most once in `intervalMs`. It logs each problem
 * that two consecutive checks have seen, once, and logs its end.
 */
export function stuckWorkLogger(
  problems: () => ReadonlyMap<string, unknown>,
  clock: Clock,
  intervalMs: number,
): () => void {
  /** The problems of the last check, and whether each was logged. */
  const seen = new Map<string, boolean>()
  let checkedMs = clock.monotonicMs()
  return () => {
    if (!isLogging() || clock.monotonicMs() - checkedMs < intervalMs) return
    checkedMs = clock.monotonicMs()
    const current = problems()
    for (const [problem, wasLogged] of seen) {
      if (current.has(problem)) continue
      seen.delete(problem)
      if (wasLogged) log('transaction.recovered', { problem })
    }
    for (const [problem, error] of current) {
      if (seen.get(problem) === false) log('transaction.stuck', { problem, error })
      seen.set(problem, seen.has(problem))
    }
  }
}
