import type { CallOutcome } from './breaker/breaker.ts'

/**
 * Outcome of an attempt, as evidence about the instance.
 *
 * - `ok`: it answered, possibly with an error that the method declares.
 * - `error`: it answered with an undeclared error.
 * - `degraded`: it answered that a dependency of the method is unavailable.
 * - `late`: it responds to heartbeats, but the call timed out.
 * - `failed`: the connection could not be made, was lost, or is unresponsive.
 * - `refused`: it is overloaded or draining, and the method did not run; or a dependency of the method is overloaded.
 * - `withdrawn`: the caller cancelled or shortened the timeout, or another attempt of the same call won.
 */
export type AttemptOutcome = 'ok' | 'error' | 'degraded' | 'late' | 'failed' | 'refused' | 'withdrawn'

/**
 * The breaker ignores connection failures and rejections: health tracking and push-back handle those. It also ignores the
 * failure of a dependency, which usually hits all instances. Their open breakers would refuse the calls that do not need
 * that dependency, such as those for another shard, and would stay open after its recovery.
 */
export function breakerOutcome(outcome: AttemptOutcome): CallOutcome {
  if (outcome === 'ok') return 'success'
  return outcome === 'error' || outcome === 'late' ? 'failure' : 'ignored'
}
