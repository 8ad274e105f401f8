import type { StepCall } from './running-step.ts'

/**
 * What a step does, at once or in another process later. The input is what JSON can say, since `confirm` and `cancel` may
 * be called by a process that has only read it. Each must be `guarded` where it changes something, or do no harm twice.
 */
export interface StepFunctions<Input, Result> {
  /** Its work. What it throws comes out of `tx.call`, and the transaction cannot commit any more. */
  readonly action: (input: Input, call: StepCall) => Promise<Result>
  /**
   * Makes the work final once the transaction has committed, as in TCC, where `action` only reserves. Without it the work
   * is final at once, as in a saga. Called again until it succeeds.
   */
  readonly confirm?: (input: Input, call: StepCall) => Promise<unknown>
  /**
   * Undoes the work when the transaction was rolled back. Called again until it succeeds; also if nobody knows whether the
   * action was done, or it failed.
   */
  readonly cancel: (input: Input, call: StepCall) => Promise<unknown>
}

/** What `tx.call` takes; made by `transactions.step`. */
export interface Step<Input, Result> {
  readonly name: string
  /** @internal */
  readonly holdsLocks?: true
  readonly functions: StepFunctions<Input, Result>
}

// biome-ignore lint/suspicious/noExplicitAny: each step has an input and a result of its own.
export type AnyStep = Step<any, any>
