import { subscribed } from '../../platform/base/index.ts'
import type { StepCall } from '../../platform/step/index.ts'

/**
 * The functions of a saga or TCC step. The input must be a JSON value, because another process may call `confirm` or
 * `cancel` from the log. Each function must be idempotent, or make its changes through `guarded`.
 */
export interface StepFunctions<Input, Result> {
  /**
   * The forward action of a saga, or the try phase of TCC. If it throws, `tx.call` rejects and the transaction rolls
   * back.
   */
  readonly action: (input: Input, call: StepCall) => Promise<Result>
  /**
   * The confirm phase of TCC: makes the reservation of `action` final after the commit. Retried until it succeeds. A
   * saga step has none.
   */
  readonly confirm?: (input: Input, call: StepCall) => Promise<unknown>
  /**
   * The compensation of a saga, or the cancel phase of TCC: undoes `action` after a rollback. Retried until it
   * succeeds. It is also called if the action failed or may never have run.
   */
  readonly cancel: (input: Input, call: StepCall) => Promise<unknown>
}

/** A saga or TCC step for `tx.call`. Created by `transactions.step`. */
export interface Step<Input, Result> {
  readonly name: string
  /** @internal */
  readonly holdsLocks?: true
  readonly functions: StepFunctions<Input, Result>
}

// biome-ignore lint/suspicious/noExplicitAny: each step has an input and a result of its own.
export type AnyStep = Step<any, any>

/** The functions of a step, with a subscription to each Observable that they return. */
export function subscribingFunctions<Input, Result>(
  functions: StepFunctions<Input, Result>,
): StepFunctions<Input, Result> {
  return {
    action: (input, call) => subscribed(functions.action(input, call)),
    cancel: (input, call) => subscribed(functions.cancel(input, call)),
    ...(functions.confirm && { confirm: (input, call) => subscribed(functions.confirm!(input, call)) }),
  }
}
