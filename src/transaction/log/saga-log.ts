import type { Decision, Saga, SagaStep } from '../core/index.ts'

/** A transaction with steps that are not all confirmed or compensated. */
export interface WaitingSaga extends Omit<Saga, 'decision'> {
  /** Undefined while the transaction is open. */
  readonly decision: Decision | undefined
  /** Error of the last attempt. */
  readonly problem: string | undefined
}

/** The steps that still need a call. After a commit, those are the steps with a confirm. */
export function pendingSteps({ steps, decision }: WaitingSaga): readonly SagaStep[] {
  return steps.filter(({ hasConfirm }) => hasConfirm || decision !== 'confirm')
}

/**
 * The durable log of saga and TCC steps, stored beside the decisions. A write is durable when its method resolves. The
 * simulator has an in-memory equivalent in `sim/models/saga`.
 */
export interface SagaLog {
  /**
   * Logs the last of `steps` before its action runs. The others are already logged, and step 1 creates the saga,
   * with the pivot before it if there is one. False if the saga was decided meanwhile, in which case the action must not run.
   */
  add(gid: string, steps: readonly SagaStep[]): Promise<boolean>
  /**
   * Logs the decision and gives the caller a work lease to settle the steps. No step can be added afterwards. Undefined
   * if the saga was already decided or deleted, or never began. `steps` replaces the logged ones: a caller that knows the
   * outcome leaves the pivot out.
   */
  decide(gid: string, decision: Decision, steps?: readonly SagaStep[]): Promise<Saga | undefined>
  /** Undefined if the saga is open or absent. */
  decisionOf(gid: string): Promise<Decision | undefined>
  /** Takes a work lease on decided sagas that are due and whose steps are all among `names`. */
  leaseDue(names: readonly string[]): Promise<readonly Saga[]>
  /** Stores the saga's decision, and schedules a retry of the remaining steps. Does nothing if another process has leased the saga since. */
  postpone(saga: Saga, left: readonly SagaStep[], delayMs: number, problem: string): Promise<void>
  /** Deletes a saga whose steps are all settled. It may wait briefly, to delete others with it. */
  forget(gid: string): Promise<void>
  /** The gids of up to `limit` sagas: the first in an order that depends only on the gids. */
  gids(limit: number): Promise<readonly string[]>
  /** Those of the gids whose sagas are in the log. */
  existing(gids: readonly string[]): Promise<readonly string[]>
  /** The gids of the open sagas. */
  undecided(): Promise<readonly string[]>
  /** All sagas, oldest first. */
  waiting(): Promise<readonly WaitingSaga[]>
}
