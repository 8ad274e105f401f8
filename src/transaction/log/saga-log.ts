import type { Decision, Saga, SagaStep } from '../core/index.ts'

/** A transaction with steps that are not all at their end. */
export interface WaitingSaga extends Omit<Saga, 'decision'> {
  /** Undefined while the transaction is open. */
  readonly decision: Decision | undefined
  /** What went wrong the last time. */
  readonly problem: string | undefined
}

/**
 * Where it is kept which steps were begun, beside the decisions. What a method has written is durable when it resolves.
 * `src/models/saga/saga-ledger.ts` does the same in memory.
 */
export interface SagaLog {
  /**
   * Before the last of these steps acts; the others were added before, and the first one begins the saga. False if that is
   * decided meanwhile: then the step must not act.
   */
  add(gid: string, steps: readonly SagaStep[]): Promise<boolean>
  /**
   * Undefined if it was decided or forgotten before, or never begun. Otherwise the caller tells the steps, and others leave
   * that to it for a while. No step is added from then on.
   */
  decide(gid: string, decision: Decision): Promise<Saga | undefined>
  /** Undefined if it is open, or not there. */
  decisionOf(gid: string): Promise<Decision | undefined>
  /** Decided ones that nobody tells now, and whose steps are all among these. The caller does from now on. */
  leaseDue(names: readonly string[]): Promise<readonly Saga[]>
  /** Somebody may go on in a while, with the steps that are left. Changes nothing if somebody has done so already. */
  postpone(saga: Saga, left: readonly SagaStep[], delayMs: number, problem: string): Promise<void>
  /** All steps are at their end. */
  forget(gid: string): Promise<void>
  /** The gids of all that are there. */
  gids(): Promise<readonly string[]>
  /** The gids of those that are open. */
  undecided(): Promise<readonly string[]>
  /** Everything that is there, oldest first. */
  waiting(): Promise<readonly WaitingSaga[]>
}
