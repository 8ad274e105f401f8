import { runningSubscription } from '../../mq/shared.ts'
import { subscribed } from '../../platform/base/index.ts'
import type { StepOperation } from '../core/index.ts'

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

/**
 * The second argument of a step's functions. Pass it as the options of a `fenbu/rpc` call to propagate the step:
 * `stock.with(call).take(sku)`.
 */
export interface StepCall {
  /** Identifies the operation. Its value also serves as an idempotency key for third-party services. */
  readonly metadata: Readonly<Record<'fenbu-step', string>>
}

/** The operation of a step that is being executed, as the barrier records it. */
export interface RunningStep {
  readonly gid: string
  readonly number: number
  readonly operation: StepOperation
  /** The RPC method that was called, if the step belongs to another process. */
  readonly method?: string
  /** The message or the RPC call that carries the step. */
  readonly origin?: Origin
  readonly attempt?: Attempt
}

/** The columns of a barrier row that tell a duplicate from other work with the same key. An unknown value equals any other. */
export interface Origin {
  readonly subscription?: string | undefined
  /** The digest of a step's message, or the position of an RPC call in its step. */
  readonly digest?: string | undefined
}

/** The transaction, call or delivery in which a function runs. */
export interface Attempt {
  /** Aborts when the attempt has timed out or is abandoned. */
  readonly signal?: unknown
  /** Its time limit, if this process sets one, in ms. */
  readonly timeoutMs?: number
  /** These two are present in an RPC call. */
  readonly remainingMs?: () => number
  readonly idempotencyKey?: string | undefined
}

/** The context of an idempotent handler that declares none. */
export interface IdempotentContext {
  readonly messageId: string | undefined
  /** The source of the message, such as a consumer group of Kafka. Default: the queue of the running handler of `fenbu/mq`. */
  readonly subscription?: string | undefined
  /** Rolls back the handler's transaction when it aborts. */
  readonly signal?: AbortSignal | undefined
}

/** The context of a message may come from another library, in which `signal` need not be an `AbortSignal`. */
export function signalOf(attempt: object | undefined): AbortSignal | undefined {
  const signal = (attempt as Attempt | undefined)?.signal
  return signal instanceof AbortSignal ? signal : undefined
}

/** As in `signalOf`, a context of another library may have a `subscription` that is no name. */
export function subscriptionOf(context: object): string | undefined {
  const { subscription } = context as { readonly subscription?: unknown }
  return typeof subscription === 'string' ? subscription : runningSubscription()
}
