import { channel } from 'node:diagnostics_channel'
import { AsyncContext } from '../../platform/async-context/index.ts'
import {
  abortable,
  BackgroundTask,
  checkFunction,
  checkRecord,
  describeError,
  invalidOption,
  STORED_ERROR_LENGTH_MAX,
  withReloadAdvice,
  withTimeout,
} from '../../platform/base/index.ts'
import { isSameObject } from '../../platform/frameworks/index.ts'
import { runStep } from '../../platform/step/index.ts'
import { outsideCalls } from '../../rpc/internal.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { closeTask, IN_PROBLEM_LIST, RUN_TIMEOUT_MS, txError } from '../../sql/internal.ts'
import {
  type Decision,
  isPivot,
  retryDelayMs,
  type Saga,
  type SagaStep,
  Settlement,
  type SettlementOutput,
} from '../core/index.ts'
import type { SagaLog } from '../log/saga-log.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { Actions } from './actions.ts'
import type { Pivots } from './pivot.ts'
import { sagaResource } from './saga-resource.ts'
import { type AnyStep, type Step, type StepFunctions, subscribingFunctions } from './step.ts'
import type { StepCalls } from './step-calls.ts'
import { skippingEmptyCancels } from './unstarted-actions.ts'

/** A failed confirm or cancel, as published on `STUCK_CHANNEL`. */
export interface StuckStep {
  readonly gid: string
  readonly step: string
  readonly decision: Decision
  /** Counted from 1. Retries are unlimited. */
  readonly attempt: number
  readonly problem: string
}

/** Name of the `node:diagnostics_channel` that receives a `StuckStep` after each failed attempt. */
export const STUCK_CHANNEL = 'fenbu:transaction:stuck'

const stuck = channel(STUCK_CHANNEL)

/** Poll interval for sagas that are due for a retry or abandoned by other processes, in ms. */
const POLL_MS = 1_000
/** Longest backoff after a failed poll, in ms. */
const POLL_MS_MAX = 5_000
/** Most failed sagas that one poll looks up in the log. */
const CHECKED_MAX = 1_000
/** Initial backoff of a saga, in ms. */
const RETRY_MS = 1_000
/** Longest wait of `close()` for confirms and cancels in flight, in ms. */
const CLOSE_MS = 2_000

/**
 * The step definitions of this process. It confirms or compensates the steps of its own and of recovered transactions.
 */
export class Steps {
  /** The resource manager that takes part in each transaction with steps. */
  readonly database: ResourceManager
  readonly #log: SagaLog
  readonly #pivots: Pivots
  readonly #timeoutMs: number
  readonly #world: TransactionWorld
  readonly #actions = new Actions()
  readonly #known = new Map<string, AnyStep>()
  /** Settlements in flight, by transaction. */
  readonly #settling = new Map<string, Promise<void>>()
  /** Deletions of settled sagas that are in flight, by transaction. */
  readonly #forgetting = new Map<string, Promise<void>>()
  /** Errors of failed settlements, by transaction. */
  readonly #stuck = new Map<string, string>()
  readonly #polls: BackgroundTask
  /** Error of the last write to the log, until another write or a poll succeeds. */
  #problem: unknown

  /** `timeoutMs`: time limit of each confirm or cancel. */
  constructor(log: SagaLog, pivots: Pivots, timeoutMs: number, world: TransactionWorld) {
    this.#log = log
    this.#pivots = pivots
    this.#timeoutMs = timeoutMs
    this.#world = world
    this.#polls = new BackgroundTask(world, {
      run: (signal) => this.#poll(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      intervalMs: POLL_MS,
      backoffMs: POLL_MS,
      backoffMsMax: POLL_MS_MAX,
      reporter: IN_PROBLEM_LIST,
    })
    this.database = sagaResource({
      log,
      actions: this.#actions,
      pivots,
      settle: (saga, context, calls) => this.#settle(saga, context, calls),
      isSettling: (gid) => this.#settling.has(gid) || this.#forgetting.has(gid),
    })
  }

  define<Input, Result>(
    name: string,
    functions: StepFunctions<Input, Result>,
    traits: Pick<SagaStep, 'holdsLocks'> = {},
  ): Step<Input, Result> {
    const allowed = 'a non-empty name that no other step has'
    if (typeof name !== 'string' || name === '') throw invalidOption('step', 'name', name, allowed)
    if (this.#names.includes(name)) throw invalidOption('step', 'name', name, withReloadAdvice(allowed))
    checkRecord(`step ${name}`, 'functions', functions, '{ action, cancel }, and confirm if there is any')
    checkFunction(`step ${name}`, 'action', functions.action)
    checkFunction(`step ${name}`, 'cancel', functions.cancel)
    if (functions.confirm !== undefined) checkFunction(`step ${name}`, 'confirm', functions.confirm)
    const step = {
      name,
      functions: skippingEmptyCancels(functions, subscribingFunctions(functions)),
      ...traits,
    }
    this.#known.set(name, step)
    // Recovery starts with the first definition.
    if (this.#known.size === 1) {
      this.#pivots.open()
      this.#polls.schedule(POLL_MS)
    }
    return step
  }

  knows(step: AnyStep): boolean {
    return isSameObject(this.#known.get(step.name), step)
  }

  /** Whether this process can settle a logged step of this name. */
  canSettle(name: string): boolean {
    return this.#known.has(name) || this.#pivots.names.includes(name)
  }

  /** The steps that this process can settle. */
  get #names(): readonly string[] {
    return [...this.#known.keys(), ...this.#pivots.names]
  }

  /** Blocked work and its causes. */
  get problems(): ReadonlyMap<string, unknown> {
    const problems = new Map<string, unknown>()
    for (const [gid, problem] of this.#stuck) problems.set(`steps of ${gid} wait`, problem)
    const logProblem = this.#polls.problem ?? this.#problem
    if (logProblem !== undefined) problems.set('the saga log is unavailable', logProblem)
    return problems
  }

  /** Resolves when this process has settled all steps of a transaction, or has postponed the rest. */
  settled(gid: string): Promise<void> | undefined {
    return this.#settling.get(gid)
  }

  /** Resolves the pivots of the sagas that wait for another process, and so need no definition of their steps. */
  async resolvePivots(): Promise<void> {
    for (const { decision, ...saga } of await this.#log.waiting()) {
      const [first] = saga.steps
      if (decision && first && this.#pivots.names.includes(first.name) && !this.#settling.has(saga.gid))
        this.#settle({ ...saga, decision })
      await this.settled(saga.gid)
    }
  }

  /** Stops recovering steps and waits briefly for those in progress. Transactions of this process still settle theirs. */
  async close(): Promise<void> {
    const polled = closeTask(this.#world.timers, this.#polls)
    const ended = Promise.all([polled, this.#pivots.close(), ...this.#settling.values()]).then(
      async () => void (await Promise.all(this.#forgetting.values())),
    )
    // Steps that are unsettled by then are left to other processes.
    await withTimeout(this.#world.timers, CLOSE_MS, ended, () => {})
  }

  /** The log's own timeouts end its calls. Sagas that an abandoned call has leased are due again after the work lease. */
  async #poll(signal: AbortSignal): Promise<void> {
    for (const saga of await abortable(this.#log.leaseDue(this.#names), signal)) this.#settle(saga)
    this.#problem = undefined
    if (this.#stuck.size > 0) await this.#dropSettled(signal)
  }

  /** Removes the problems of sagas that other processes have settled. The others move to the end, so that each is checked in turn. */
  async #dropSettled(signal: AbortSignal): Promise<void> {
    const gids = [...this.#stuck.keys()].slice(0, CHECKED_MAX)
    const waiting = new Set(await abortable(this.#log.existing(gids), signal))

    for (const gid of gids) {
      const problem = this.#stuck.get(gid)
      this.#stuck.delete(gid)
      if (problem !== undefined && waiting.has(gid)) this.#stuck.set(gid, problem)
    }
  }

  /** `context`: that of the caller of `run`, unless the saga is recovered. `calls`: set if only the pivot holds the decision. */
  #settle(saga: Saga, context: AsyncContext = AsyncContext.empty(), calls?: StepCalls): void {
    const { gid, steps } = saga
    const attempt = Math.max(saga.attempt, 1)
    const missing = steps.find(({ name }) => !this.canSettle(name))
    const obstacle = missing && `it waits for a process that has defined the step ${missing.name}`
    // A resolved pivot lets processes without its database settle the steps.
    if (obstacle && !(isPivot(steps[0]!) && missing !== steps[0])) {
      void this.#write(() => this.#log.postpone(saga, steps, 0, obstacle))
      return
    }
    const settlement = new Settlement(saga, obstacle)
    const settled = new Promise<void>((resolve) => {
      const out: SettlementOutput = {
        call: (step, decision) =>
          void this.#call(gid, step, decision).then(
            () => settlement.done(step.number, out),
            (error) => {
              const problem = `${decision} of ${step.name}: ${describeError(error, STORED_ERROR_LENGTH_MAX)}`
              if (stuck.hasSubscribers)
                stuck.publish({ gid, step: step.name, decision, attempt, problem } satisfies StuckStep)
              settlement.failed(step.number, problem, out)
            },
          ),
        resolvePivot: (step) =>
          void this.#pivots.resolve(gid, step).then(
            (hasCommitted) => settlement.resolved(hasCommitted, out),
            (error) =>
              settlement.failed(
                step.number,
                `the outcome of ${step.name} is not known: ${describeError(error, STORED_ERROR_LENGTH_MAX)}`,
                out,
              ),
          ),
        forget: () => {
          resolve()
          this.#stuck.delete(gid)
          const forgotten = this.#write(() => this.#log.forget(gid))
          this.#forgetting.set(
            gid,
            forgotten.then(() => void this.#forgetting.delete(gid)),
          )
        },
        postpone: (left, problem, decision) => {
          if (obstacle === undefined) this.#stuck.set(gid, problem)
          const delayMs = obstacle ? 0 : retryDelayMs(attempt, RETRY_MS, Math.random())
          void this.#write(async () => {
            const logged = calls ? await this.#log.decide(gid, decision, steps) : saga
            if (logged) await this.#log.postpone({ ...logged, decision }, left, delayMs, problem)
            else await calls!.detectLoss(decision, left)
          }).then(resolve)
        },
      }
      // The settlement must not inherit the deadline of the RPC call in which the transaction ran.
      context.run(() => outsideCalls(() => settlement.begin(out)))
    })
    this.#settling.set(gid, settled)
    void settled.then(() => this.#settling.delete(gid))
  }

  async #call(gid: string, { number, name, input }: SagaStep, decision: Decision): Promise<void> {
    const action = this.#known.get(name)!.functions[decision]
    if (action === undefined) throw txError('TX_UNAVAILABLE', `this process has no ${decision} of ${name}`)
    const acting = this.#actions.endOf(gid, number)
    if (acting)
      await withTimeout(this.#world.timers, this.#timeoutMs, acting, () => {
        throw txError('TX_UNAVAILABLE', 'its action is still running')
      })

    const attempt = Object.assign(new AbortController(), { timeoutMs: this.#timeoutMs })
    // A function that returns no promise has succeeded too. Each gets a copy of the context, which its siblings share.
    const done = Promise.resolve(
      AsyncContext.current().run(() =>
        runStep({ gid, number, operation: decision, attempt }, (call) => action(JSON.parse(input), call)),
      ),
    )
    await withTimeout(this.#world.timers, this.#timeoutMs, done, () => {
      const error = txError('TX_UNAVAILABLE', `no answer within ${this.#timeoutMs} ms`)
      attempt.abort(error)
      throw error
    })
  }

  /** After a failure, the saga is retried when the work lease of this process expires. */
  async #write(action: () => Promise<void>): Promise<void> {
    try {
      await action()
      this.#problem = undefined
    } catch (error) {
      this.#problem = error
    }
  }
}
