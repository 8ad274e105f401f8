import type { CallOutcome } from '../../core/index.ts'
import type { GuardedCall } from '../guarded-call.ts'

/** One feature of a guard. Features that are switched off have none, and so cost nothing. */
export interface Hook {
  /** Admits the call at once (undefined), after a wait, or refuses it by throwing a `GovernanceRefusal`. */
  onStart(call: GuardedCall): Promise<void> | undefined
  /**
   * Reports the outcome of an admitted call. `ignored`: a later hook rejected it, or the caller aborted. A `timedOut`
   * call is also a failure.
   */
  onEnd?(call: GuardedCall, nowMs: number, outcome: CallOutcome, timedOut: boolean): void
  /** Reports that the function has settled, possibly after its timeout, or will never start. */
  onSettled?(): void
}
