import type { OutputOf, StandardSchema } from '../platform/base/index.ts'
import type { StepCall } from '../platform/step/index.ts'
import type { TransactionOf } from '../sql/clients/internal.ts'
import type { SignalSchemas, WorkflowContract } from './contract.ts'
import type { ChildOutcome } from './status.ts'

/**
 * The operations of a run. Await each before the next begins. After a wait or a crash, the function runs again from its beginning,
 * and the operations that have finished return their stored results. So the code between them must be deterministic and without
 * effects. A name has up to 200 bytes, and may repeat.
 */
export interface Flow<Client = unknown, Input = unknown> {
  /** The id of the run. */
  readonly id: string
  /**
   * Aborts when this process begins to close or cannot renew its lease, and when it finds that the run was cancelled or taken over. Work that
   * then throws or returns is repeated or cancelled, and has neither failed nor completed. A transaction that returns still commits.
   */
  readonly signal: AbortSignal
  /**
   * Runs `action` at least once, and stores its result, which must be plain data. A step that finally fails is compensated before
   * this rejects. The error keeps only its `name`, `message`, `code` and `data`, and its `cause` as text. The `is` of its `defineError` still recognises it.
   */
  step<Result>(
    name: string,
    action: (call: ActionCall) => Result | PromiseLike<Result>,
    options?: StepOptions<NoInfer<Result>>,
  ): Promise<Result>
  /**
   * Runs `work` in a transaction of the client, which also stores its result, so its changes commit exactly once. It may run again
   * after a rollback, and must have no effect outside of `tx`.
   */
  transaction<Result>(
    name: string,
    work: (tx: TransactionOf<Client>) => Result | PromiseLike<Result>,
    options?: FlowTransactionOptions<Client, NoInfer<Result>>,
  ): Promise<Result>
  /** Removes the run's deadline, as after a payment. Once this has resolved, the deadline no longer cancels the run. */
  clearDeadline(): Promise<void>
  /** Waits for up to 100 years, without using memory or a connection. */
  sleep(name: string, durationMs: number): Promise<void>
  /** Waits for the next signal of this name, which may have arrived earlier, and returns its value. */
  waitFor<Value = unknown>(name: string): Promise<Value>
  /** Returns undefined after the timeout. Either the wait returns a signal, or its sender gets `WORKFLOW_TOO_LATE`. */
  waitFor<Value = unknown>(name: string, options: WaitOptions): Promise<Value | undefined>
  /**
   * Starts a child run, and waits for its end without holding a slot. Returns its result, or rejects with its error or with
   * `WORKFLOW_CANCELLED`. Cancelling this run cancels an unfinished child, but nothing undoes a completed one.
   */
  call<ChildInput, Result>(
    name: string,
    workflow: ChildWorkflow<ChildInput, Result> | ChildContract<ChildInput, Result>,
    input: NoInfer<ChildInput>,
  ): Promise<Result>
  /** Like `call`, for up to 10,000 children in parallel. It waits for all, and returns their outcomes in the order of the inputs. */
  all<ChildInput, Result>(
    name: string,
    workflow: ChildWorkflow<ChildInput, Result> | ChildContract<ChildInput, Result>,
    inputs: readonly NoInfer<ChildInput>[],
  ): Promise<ChildOutcome<Result>[]>
  /**
   * Begins the function again with this input, and never resolves: write `return flow.continueWith(state)`. The run keeps its id and
   * its unread signals. It drops its operations, which are never compensated afterwards.
   */
  continueWith(input: Input, options?: ContinueOptions): Promise<never>
}

/** The flow of a workflow with a contract, which gives `waitFor` and `continueWith` their types. */
export interface FlowOf<Contract extends WorkflowContract, Client = unknown>
  extends Omit<Flow<Client>, 'waitFor' | 'continueWith'> {
  /** Begins the function again with this state, which has the type that the function gets. It is stored without passing the schema. */
  continueWith(state: OutputOf<Contract['input']>): Promise<never>
  /** With a version, `input` is what a start of that version takes, and passes the schema of its contract. */
  continueWith(input: unknown, options: Required<ContinueOptions>): Promise<never>
  /** Waits for the next signal of this name, which may have arrived earlier, and returns the output of its schema. */
  waitFor<Name extends keyof Contract['signals'] & string>(
    name: Name,
  ): Promise<OutputOf<Contract['signals'][Name]>>
  /** Returns undefined after the timeout. Either the wait returns a signal, or its sender gets `WORKFLOW_TOO_LATE`. */
  waitFor<Name extends keyof Contract['signals'] & string>(
    name: Name,
    options: WaitOptions,
  ): Promise<OutputOf<Contract['signals'][Name]> | undefined>
}

/** The contract of a workflow of the same database. */
export type ChildContract<Input, Result> = WorkflowContract<
  StandardSchema<Input, unknown>,
  SignalSchemas,
  StandardSchema<unknown, Result>
>

/** A workflow of the same database, as `define` or `handle` returns it. */
export interface ChildWorkflow<Input, Result> {
  readonly name: string
  readonly version: number
  start(id: string, input: Input): Promise<void>
  result(id: string): Promise<Result>
}

/** Options of `flow.continueWith`. */
export interface ContinueOptions {
  /** The version of the workflow that continues the run. Default: its present one. */
  readonly version?: number
}

/** The argument of a step's functions. Pass it as the options of a `fenbu/rpc` call: `stock.with(call).reserve(order)`. */
export interface FlowCall extends StepCall {
  /** Aborts at the attempt's timeout, and when this process cannot renew its lease or no longer executes the run. */
  readonly signal: AbortSignal
}

/** The argument of a step's action. */
export interface ActionCall extends FlowCall {
  /** Reports plain data for `status` and for later attempts. The latest value is stored once a second, and when the attempt fails. */
  readonly progress: (value: unknown) => void
  /** The last progress that an earlier attempt has stored, or undefined. */
  readonly lastProgress: unknown
}

/** Options that steps and transactions share. Times are in milliseconds. */
export interface AttemptOptions {
  /** An error of `defineError` is not retried, and neither is a NestJS `HttpException` or `RpcException` below 500, except 408 and 429. */
  readonly retry?: {
    /** Number of attempts, including the first. Default 5. */
    readonly attempts?: number
    /** Delay before the second attempt. It doubles up to ten minutes, and jitter shortens it by up to half. Default 1,000. */
    readonly delayMs?: number
    /**
     * With `fail`, the operation fails after its last attempt. With `stuck`, the run is reported instead, nothing is compensated, and
     * the operation is retried until it succeeds. An error that is not retried fails the operation in both cases. Default: `stuck` if
     * a failure would undo earlier work, through a compensation or an `onAbort` of the run or of an ancestor, and otherwise `fail`.
     */
    readonly exhausted?: 'fail' | 'stuck'
  }
  /** Time limit of each attempt, also of the compensation. Default 60,000. After a crash in a transaction, its run waits this long. */
  readonly timeoutMs?: number
}

/** Options of `flow.step`. */
export interface StepOptions<Result> extends AttemptOptions {
  /**
   * Undoes the step if the step or the run fails, or the run is cancelled. It is retried until it succeeds. `result` is undefined
   * if the action has failed, was interrupted or may never have run.
   */
  readonly compensate?: (result: Result | undefined, call: FlowCall) => unknown
  /** False if the step relies on no barrier. Only then is it repeated or compensated after more than 29 days. Default true. */
  readonly guarded?: boolean
  /** True if the action's `signal` also aborts with `flow.signal`. A cancellation then reaches it in about a second. Default false. */
  readonly interruptible?: boolean
}

/** Options of `flow.transaction`. */
export interface FlowTransactionOptions<Client, Result> extends AttemptOptions {
  /** Undoes the committed transaction, exactly once, if the run fails or is cancelled. It is retried until it succeeds. */
  readonly compensate?: (result: Result, tx: TransactionOf<Client>) => unknown
}

/** Options of `flow.waitFor`. */
export interface WaitOptions {
  /** Time limit of the wait, in milliseconds. Default: none. */
  readonly timeoutMs?: number
  /** True if the signal is still accepted after the timeout, for a later wait, as in a loop with reminders. Default false. */
  readonly keepOpen?: boolean
}
