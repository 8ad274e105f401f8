import type { AsyncClosable, InputOf, OutputOf } from '../platform/base/index.ts'
import type { MetricSource } from '../platform/telemetry/index.ts'
import type { AnyTransactionOf } from '../sql/clients/internal.ts'
import type { WorkflowContract, WorkflowInputOf, WorkflowReturnOf } from './contract.ts'
import type { Flow, FlowOf } from './flow.ts'
import type { DefineOptions, HandleOptions, ScheduleOptions, WorkflowsOptions } from './options.ts'
import type { RunSummary } from './run-report.ts'
import type { RunCounts, RunState, RunStatus } from './status.ts'

/** The id of a run within its workflow, of up to 800 bytes. An integer stands for its decimal text. */
export type RunId = string | number | bigint

/** The workflows and schedules of one database. */
export interface Workflows<Client = unknown> extends AsyncClosable {
  /** Defines the workflow of a contract, which gives it its name, its version and its types. */
  define<Contract extends WorkflowContract>(
    contract: Contract,
    run: (
      flow: FlowOf<Contract, Client>,
      input: WorkflowInputOf<Contract>,
    ) => WorkflowReturnOf<Contract> | PromiseLike<WorkflowReturnOf<Contract>>,
    options?: Omit<DefineOptions<WorkflowInputOf<Contract>, Client>, 'version'>,
  ): WorkflowOf<Contract, Client>
  /** Defines a workflow, whose runs this process executes from now on. Throws `OPTION_INVALID` if the version is defined already. */
  define<Input = void, Result = void>(
    name: string,
    run: (flow: Flow<Client, NoInfer<Input>>, input: Input) => Result | PromiseLike<Result>,
    options?: DefineOptions<NoInfer<Input>, Client>,
  ): Workflow<Input, Result, Client>
  /**
   * Starts one run for each tick of a cron expression, however many processes have this schedule. The expression has five fields, or
   * six with the seconds first. The id of a run is `at.toISOString()`, and the result of `job` is ignored. Throws `OPTION_INVALID`.
   */
  schedule(
    name: string,
    cron: string,
    job: (flow: Flow<Client>, tick: Tick) => unknown,
    options?: ScheduleOptions,
  ): ScheduledJob
  /** Reaches the workflow of a contract. It does not make this process execute the runs. */
  handle<Contract extends WorkflowContract>(contract: Contract): WorkflowOf<Contract, Client>
  /** Reaches a workflow or a schedule that is defined elsewhere, such as in another service. It does not make this process execute the runs. */
  handle<Input = void, Result = void>(
    name: string,
    options?: HandleOptions,
  ): Workflow<Input, Result, Client> & Pick<ScheduledJob, 'trigger'>
  /**
   * The runs of any workflow that are stuck, are overdue, have left a signal unread or have failed unexpectedly in the last hour,
   * this process's schedules whose latest tick has failed so, and failures of the database. It is meant for alerts, and not for probes.
   */
  readonly problems: readonly string[]
  /** The metrics, for `prometheusText` or the option `metrics` of a server. */
  readonly metrics: MetricSource
  /**
   * Stops claiming runs and starting ticks, gives running operations the drain time, and releases their runs. Call it before closing
   * the client. It ends each `watch`. `start`, `signal`, `cancel` and `status` keep working while the client is open.
   */
  close(options?: Pick<WorkflowsOptions, 'drainTimeoutMs'>): Promise<void>
}

/** A schedule and its runs. */
export interface ScheduledJob extends WorkflowRuns<void> {
  /**
   * Starts an additional tick, and resolves with the id of its run. Fails with `WORKFLOW_SKIPPED` while another tick is unfinished,
   * unless `overlap` is `allow`.
   */
  trigger(options?: TriggerOptions): Promise<string>
}

/** Options of `trigger`. */
export interface TriggerOptions {
  /**
   * The time that the job gets, which must not be in the future. Default: now. If that tick is unfinished or has completed, the
   * call does nothing, so it is safe to repeat. If it has ended otherwise, the call fails with `WORKFLOW_ID_REUSED`.
   */
  readonly at?: Date | undefined
}

/** The input of a scheduled job. */
export interface Tick {
  /** The time for which the tick was scheduled. */
  readonly at: Date
}

/** One version of a workflow. Only `start` and `startAll` depend on the version. */
export interface Workflow<Input, Result = void, Client = unknown> extends WorkflowRuns<Result> {
  readonly version: number
  /**
   * Stores a new run, and does not wait for its end. A repeat with an equal input does nothing. Fails with `WORKFLOW_ID_REUSED`,
   * `WORKFLOW_VALUE_INVALID` or `WORKFLOW_TOO_LARGE`.
   */
  start(id: RunId, input: Input, options?: StartOptions<Client>): Promise<void>
  /**
   * Like `start` for each pair of an id and an input, in their order and with few statements. If a pair is invalid, it stores none. If an id exists
   * with another input, it stores the other runs, and then fails with `WORKFLOW_ID_REUSED`. After any failure it is safe to repeat.
   */
  startAll(runs: Iterable<readonly [id: RunId, input: Input]>, options?: StartOptions<Client>): Promise<void>
}

/** A workflow with a contract. It validates each input and signal, and refuses a wrong one with `WORKFLOW_VALUE_INVALID`. */
export interface WorkflowOf<Contract extends WorkflowContract, Client = unknown>
  extends Omit<Workflow<InputOf<Contract['input']>, OutputOf<Contract['result']>, Client>, 'signal'> {
  readonly contract: Contract
  /** Like `signal` of any workflow, for a name of the contract. It stores the output of that name's schema. */
  signal<Name extends keyof Contract['signals'] & string>(
    id: RunId,
    name: Name,
    value: InputOf<Contract['signals'][NoInfer<Name>]>,
    options?: SignalOptions,
  ): Promise<void>
}

/** Options of `start` and `startAll`. */
export interface StartOptions<Client> {
  /** An open transaction of the client, or the result of `tx.use` for its database. The run exists if and only if it commits. */
  readonly tx?: AnyTransactionOf<Client> | undefined
  /**
   * The time at which the run is cancelled and compensated, by the database's clock, unless it has an outcome by then or has called
   * `flow.clearDeadline`. A repeated start does not change it. Default: none.
   */
  readonly deadline?: Date | undefined
  /** Time before the run is due, in ms, up to 100 years. A repeated start does not change it. Default 0. */
  readonly delayMs?: number | undefined
  /** Instead of `delayMs`: the time at which the run is due, by the database's clock. A time in the past means now. */
  readonly at?: Date | undefined
  /**
   * A whole number from -10 to 10. Among the due runs of a workflow, a higher priority begins or continues first. Children inherit it,
   * and a repeated start does not change it. Default 0.
   */
  readonly priority?: number | undefined
}

/** The runs of a workflow or a schedule. After `WORKFLOW_UNAVAILABLE`, each call is safe to repeat. */
export interface WorkflowRuns<Result> {
  readonly name: string
  /**
   * Stores a value for the run's `waitFor` of this name. It must not be undefined, which means a timeout. A repeat with an equal
   * value does nothing. Fails with `WORKFLOW_TOO_LATE`, `WORKFLOW_SIGNAL_REUSED` or `WORKFLOW_NOT_FOUND`.
   */
  signal<Value>(id: RunId, name: string, value: Value, options?: SignalOptions): Promise<void>
  /**
   * Waits until the run has finished, including its compensations. Rejects with the error of a failed run, or with
   * `WORKFLOW_CANCELLED`, `WORKFLOW_NOT_FOUND`, `WORKFLOW_TIMEOUT` or `WORKFLOW_CLOSED`. By default it has no time limit.
   */
  result(id: RunId, options?: ResultOptions): Promise<Result>
  /** The state and the timeline of the run, or undefined if there is none. */
  status(id: RunId): Promise<RunStatus | undefined>
  /**
   * Yields the present status of the run and then each change, and ends after its outcome. It may leave out a status that is soon
   * replaced, and it waits out a failure of the database. Fails with `WORKFLOW_NOT_FOUND` or `WORKFLOW_CLOSED`.
   */
  watch(id: RunId, options?: WatchOptions): AsyncIterableIterator<RunStatus<Result>>
  /** One page of the stored runs of all versions, in the order of their ids. Only a page without `next` is the last. */
  list(options?: ListOptions): Promise<RunPage>
  /** Counts the unfinished runs. It reads each unfinished run of the table. */
  counts(): Promise<RunCounts>
  /**
   * If this resolves, the run begins no further operation, is compensated and ends as cancelled. Fails with `WORKFLOW_TOO_LATE` if it
   * has completed or failed, and with `WORKFLOW_NOT_FOUND`.
   */
  cancel(id: RunId): Promise<void>
  /**
   * Continues a failed run at its failed operation, with fresh attempts and the same step keys and signals. Fails with
   * `WORKFLOW_NOT_RESTARTABLE` if the run has not failed, has compensated a completed operation or is past its deadline, and with `WORKFLOW_NOT_FOUND`.
   * A child can be restarted once its parent has completed, whose result does not change.
   */
  restart(id: RunId): Promise<void>
}

/** Options of `signal`. */
export interface SignalOptions {
  /**
   * Identifies one of several signals of a name, such as by the id of an event, in up to 200 bytes. A repeat of the name and the key
   * does nothing, whatever its value. Without a key, a run accepts one signal per name.
   */
  readonly key?: string | number | bigint
}

/** Options of `result`. They end only the wait, and never the run. */
export interface ResultOptions {
  /** Longest wait for the result, in ms. Default: no limit. */
  readonly timeoutMs?: number
  /** Aborting ends the wait, and rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/** Options of `watch`. */
export interface WatchOptions {
  /** Aborting ends the iteration, which throws the signal's reason. */
  readonly signal?: AbortSignal
}

/** Options of `list`. */
export interface ListOptions {
  /** Lists only the runs in this state. A page then examines up to 10,000 runs, so it can be short or empty before the last. Default: all. */
  readonly state?: RunState | undefined
  /** The `next` of the previous page, or any id. The page has only later ids. Default: it begins with the first run. */
  readonly after?: RunId | undefined
  /** Most runs of the page, from 1 to 1,000. Default 100. */
  readonly limit?: number | undefined
}

/** The result of `list`. */
export interface RunPage {
  readonly runs: readonly RunSummary[]
  /** The option `after` for the following page. Undefined on the last one. */
  readonly next: string | undefined
}
