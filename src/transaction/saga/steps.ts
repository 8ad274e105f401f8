import { channel } from 'node:diagnostics_channel'
import { checkFunction, checkRecord, invalidOption, shownError, type Timer } from '../../base/index.ts'
import { outsideCalls } from '../../rpc/internal.ts'
import {
  type Decision,
  retryDelayMs,
  type Saga,
  type SagaStep,
  Settlement,
  type SettlementOutput,
} from '../core/index.ts'
import { txError } from '../errors.ts'
import type { SagaLog } from '../log/saga-log.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { type TransactionWorld, within } from '../world.ts'
import { Actions } from './actions.ts'
import { runStep } from './running-step.ts'
import { sagaResource } from './saga-resource.ts'
import type { AnyStep, Step, StepFunctions } from './step.ts'

/** A step that did not hear how its transaction ended, as it is told to subscribers of `STUCK_CHANNEL`. */
export interface StuckStep {
  readonly gid: string
  readonly step: string
  readonly decision: Decision
  /** Counted from 1; there is no last one. */
  readonly attempt: number
  readonly problem: string
}

/** Of `node:diagnostics_channel`: gets a `StuckStep` after each attempt that failed. */
export const STUCK_CHANNEL = 'fenbu:transaction:stuck'

const stuck = channel(STUCK_CHANNEL)

/** How often it is looked for what others have left, ms. */
const POLL_MS = 1_000
/** After the first attempt that failed, ms. */
const RETRY_MS = 1_000
/** How long steps that are being told may keep `close()` waiting, ms. */
const CLOSE_MS = 2_000

/** What this process can do for transactions, and the transactions whose steps it tells how they ended. */
export class Steps {
  /** Takes part in each transaction that has steps. */
  readonly database: ResourceManager
  readonly #log: SagaLog
  readonly #timeoutMs: number
  readonly #world: TransactionWorld
  readonly #actions = new Actions()
  readonly #known = new Map<string, AnyStep>()
  /** Transactions whose steps are being told. */
  readonly #settling = new Map<string, Promise<void>>()
  /** By transaction. */
  readonly #stuck = new Map<string, string>()
  /** Why the log was not read or written. */
  #problem: unknown
  #timer: Timer | undefined
  #polling: Promise<void> | undefined
  #isClosed = false

  /** `timeoutMs`: for each step to confirm or cancel. */
  constructor(log: SagaLog, timeoutMs: number, world: TransactionWorld) {
    this.#log = log
    this.#timeoutMs = timeoutMs
    this.#world = world
    this.database = sagaResource(log, this.#actions, (saga) => this.#settle(saga))
  }

  define<Input, Result>(
    name: string,
    functions: StepFunctions<Input, Result>,
    traits: Pick<SagaStep, 'holdsLocks'> = {},
  ): Step<Input, Result> {
    if (typeof name !== 'string' || name === '' || this.#known.has(name))
      throw invalidOption('step', 'name', name, 'a text that no other step has')
    checkRecord(`step ${name}`, 'functions', functions, '{ action, cancel }, and confirm if there is any')
    checkFunction(`step ${name}`, 'action', functions.action)
    checkFunction(`step ${name}`, 'cancel', functions.cancel)
    if (functions.confirm !== undefined) checkFunction(`step ${name}`, 'confirm', functions.confirm)
    const step = { name, functions, ...traits }
    this.#known.set(name, step)
    // Others may have left some that only this process knows.
    if (this.#known.size === 1) this.#schedulePoll()
    return step
  }

  knows(step: AnyStep): boolean {
    return this.#known.get(step.name) === step
  }

  /** What waits and why, by what it is. */
  get problems(): ReadonlyMap<string, unknown> {
    const problems = new Map<string, unknown>()
    for (const [gid, problem] of this.#stuck) problems.set(`steps of ${gid} wait`, problem)
    if (this.#problem !== undefined) problems.set('it is not known which steps wait', this.#problem)
    return problems
  }

  /** Resolves when this process has told all steps of a transaction, or left the rest for later. */
  settled(gid: string): Promise<void> | undefined {
    return this.#settling.get(gid)
  }

  /** Stops recovering steps and waits briefly for those in progress. Transactions of this process still settle theirs. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    const ended = Promise.all([this.#polling, ...this.#settling.values()]).then(() => {})
    // What is not told by then is left to others.
    await within(this.#world, CLOSE_MS, ended, () => {})
  }

  #schedulePoll(): void {
    if (this.#isClosed) return
    this.#timer = this.#world.timers.after(POLL_MS, () => {
      this.#polling = this.#poll().finally(() => this.#schedulePoll())
    })
  }

  async #poll(): Promise<void> {
    await this.#write(async () => {
      for (const saga of await this.#log.leaseDue([...this.#known.keys()])) this.#settle(saga)
      if (this.#stuck.size === 0) return
      const waiting = new Set(await this.#log.gids())
      // Others have ended them meanwhile.
      for (const gid of this.#stuck.keys()) if (!waiting.has(gid)) this.#stuck.delete(gid)
    })
  }

  #settle(saga: Saga): void {
    const { gid, decision, steps, attempt } = saga
    const missing = steps.find(({ name }) => !this.#known.has(name))
    if (missing) {
      const problem = `it waits for a process that has defined the step ${missing.name}`
      void this.#write(() => this.#log.postpone(saga, steps, 0, problem))
      return
    }
    const settlement = new Settlement(saga)
    const settled = new Promise<void>((resolve) => {
      const out: SettlementOutput = {
        call: (step) =>
          void this.#call(gid, step, decision).then(
            () => settlement.done(step.number, out),
            (error) => {
              const problem = `${decision} of ${step.name}: ${shownError(error)}`
              if (stuck.hasSubscribers)
                stuck.publish({ gid, step: step.name, decision, attempt, problem } satisfies StuckStep)
              settlement.failed(step.number, problem, out)
            },
          ),
        forget: () => {
          resolve()
          this.#stuck.delete(gid)
          void this.#write(() => this.#log.forget(gid))
        },
        postpone: (left, problem) => {
          this.#stuck.set(gid, problem)
          const delayMs = retryDelayMs(attempt, RETRY_MS, Math.random())
          void this.#write(() => this.#log.postpone(saga, left, delayMs, problem)).then(resolve)
        },
      }
      // The call in which the transaction was run may be out of time by now; this is not.
      outsideCalls(() => settlement.begin(out))
    })
    this.#settling.set(gid, settled)
    void settled.then(() => this.#settling.delete(gid))
  }

  async #call(gid: string, { number, name, input }: SagaStep, decision: Decision): Promise<void> {
    const action = this.#known.get(name)!.functions[decision]
    if (action === undefined) throw txError('TX_UNAVAILABLE', `this process has no ${decision} of ${name}`)
    const acting = this.#actions.endOf(gid, number)
    if (acting)
      await within(this.#world, this.#timeoutMs, acting, () => {
        throw txError('TX_UNAVAILABLE', 'its action is still running')
      })
    const done = runStep({ gid, number, operation: decision }, (call) => action(JSON.parse(input), call))
    await within(this.#world, this.#timeoutMs, done, () => {
      throw txError('TX_UNAVAILABLE', `no answer within ${this.#timeoutMs} ms`)
    })
  }

  /** If it fails, somebody goes on once the claim of this process has ended. */
  async #write(action: () => Promise<void>): Promise<void> {
    try {
      await action()
      this.#problem = undefined
    } catch (error) {
      this.#problem = error
    }
  }
}
