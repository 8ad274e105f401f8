import {
  backoffMs,
  isFenbuError,
  sleep,
  type Timer,
  unlessCode,
  unreachable,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../../platform/engines/index.ts'
import { log, TaskLog } from '../../platform/telemetry/index.ts'
import {
  type Attempt,
  type Command,
  execute,
  OwnedRun,
  type Request,
  type Run,
  retryDelayMsMax,
  runLabel,
  type WorkerWorld,
  workflowError,
} from '../core/index.ts'
import { withDeadline } from '../store/database.ts'
import { storedErrorOf } from '../values.ts'
import { warnOfLateRenewal } from '../warnings.ts'
import { admit, needsAdmission } from './admission.ts'
import { Attempts, type AttemptTools } from './attempts.ts'
import type { Statement } from './late-statements.ts'
import { type Definition, RunningFunction } from './running-function.ts'

const READ_BACKOFF_MS = 50
const STATEMENT_MS_MIN = 2_000
const STATEMENT_MS_MAX = 120_000
/** Least wait for the database that causes a warning, in ms. */
const WARNING_MS_MIN = 500

/** Executes one claimed run: it carries out the core's commands with SQL, timers and the application's functions. */
export class Driver {
  readonly claimed: Run
  /** The error of the last statement, until a write gets an answer. */
  problem: unknown
  #owned: OwnedRun
  readonly #definition: Definition
  readonly #tools: AttemptTools
  readonly #function: RunningFunction
  readonly #attempts: Attempts
  readonly #abandoned = new AbortController()
  readonly #log = new TaskLog('write of a workflow run')
  #work: Promise<Request | Attempt | undefined> = Promise.resolve(undefined)
  /** True while the function or a step runs. Unlike a transaction, neither can be stopped by force. */
  #isWorking = false
  #failures = 0
  /** Runs until a statement is answered, also across the failures that the timeout of a full pool causes. */
  #waitWarning: Timer | undefined
  /** The monotonic time at which a scheduled job times out. */
  #timeoutAtMs = Number.POSITIVE_INFINITY

  constructor(claimed: Run, definition: Definition, world: WorkerWorld, tools: AttemptTools) {
    this.claimed = claimed
    this.#owned = new OwnedRun(claimed, world)
    this.#definition = definition
    this.#tools = tools
    this.#function = new RunningFunction(claimed, definition)
    this.#attempts = new Attempts(claimed, this.#function, tools)
  }

  get leaseEndMs(): number {
    return this.#owned.leaseEndMs
  }

  /** The value that the function has thrown in this execution, with its stack. */
  get thrown(): unknown {
    return this.#function.thrown
  }

  /** Resolves with the row that the execution has left, or with undefined if it has parked, lost or abandoned the run. */
  async run(): Promise<Run | undefined> {
    const { signal } = this.#abandoned
    let timeLimit: Timer | undefined
    try {
      if (needsAdmission(this.claimed, this.#definition) && !(await this.#admit())) return undefined
      timeLimit = this.#limitTime()

      const execution = execute(this.#owned)
      let command = execution.next().value
      while (command.type !== 'stop') {
        const reply = await this.#carryOut(command)
        signal.throwIfAborted()
        command = execution.next(reply).value
        this.#reportCancellation()
      }
      if (command.released) return command.released
      log('workflow.lost', { workflow: this.claimed.name, id: this.claimed.id })
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      timeLimit?.cancel()
      this.#waitWarning?.cancel()
    }

    this.abandon()
    return undefined
  }

  /** Tells the function through `flow.signal` that the process is closing. */
  requestStop(): void {
    this.#function.requestStop(this.#interruption('is closing, and another one continues'), true)
  }

  /** Rolls back a transaction, after which the execution releases its run. Other work in flight is abandoned. */
  interrupt(): void {
    if (this.#isWorking) this.abandon()
    else this.#attempts.interrupt(this.#interruption('no longer executes'))
  }

  /** Ends the execution without a further statement. The run keeps its lease until that expires. */
  abandon(): void {
    const reason = this.#interruption('no longer executes')
    this.#abandoned.abort(reason)
    this.#attempts.interrupt(reason)
    this.#function.requestStop(reason)
  }

  async #admit(): Promise<boolean> {
    const send = this.#untilAnswered.bind(this)
    const admitted = await admit(this.claimed, this.#definition, send, this.#tools.admissions)
    if (admitted === undefined) return false

    this.#owned = new OwnedRun(admitted.run, this.#owned.world)
    this.#function.defect = admitted.defect
    return true
  }

  /** The timeout acts like a cancellation: the run waits for a step that is running, but not for the function itself. */
  #limitTime(): Timer | undefined {
    const { timeoutMs } = this.#definition
    if (timeoutMs === undefined) return undefined

    this.#timeoutAtMs = nodeClock.monotonicMs() + timeoutMs
    return nodeTimers.after(timeoutMs, () => {
      this.#timeoutAtMs = Number.POSITIVE_INFINITY

      // The compensations of a failed or cancelled run must not be stopped.
      if (this.#owned.record.outcome) return
      const error = workflowError('WORKFLOW_TIMEOUT', `the job has passed its timeoutMs of ${timeoutMs}`)
      this.#owned.timeOut({ ...storedErrorOf(error), isDeclared: false })
      this.#function.requestStop(error)
    })
  }

  #interruption(predicate: string): Error {
    return workflowError('WORKFLOW_INTERRUPTED', `this process ${predicate} ${runLabel(this.claimed)}`)
  }

  /** An execution that begins after the cancellation only compensates, and must not be stopped. */
  #reportCancellation(): void {
    if (this.#owned.record.outcome?.type === 'cancelled' && !this.claimed.record.outcome)
      this.#function.requestStop(
        workflowError('WORKFLOW_CANCELLED', `${runLabel(this.claimed)} was cancelled`),
      )
  }

  #begin(work: Promise<Request | Attempt>): undefined {
    const tracked = work.finally(() => {
      if (this.#work === tracked) this.#isWorking = false
    })
    this.#work = tracked
    this.#isWorking = true
  }

  #carryOut(command: Exclude<Command, { type: 'stop' }>): Promise<unknown> | undefined {
    const { signal } = this.#abandoned
    switch (command.type) {
      case 'write':
        return this.#write(command)
      case 'read':
        return this.#untilAnswered((store, deadline) => store.read(this.claimed, deadline))
      case 'read-children':
        return this.#untilAnswered((store, deadline) => store.findAll(command.keys, deadline))
      case 'check-ancestors':
        return this.#untilAnswered((store, deadline) =>
          store.hasAnyOutcome(command.keys, 'cancelled', deadline),
        )
      case 'change-child':
        return this.#untilAnswered((store, deadline) =>
          unlessCode(
            store.change(command.key, command.change, deadline, command.known),
            'WORKFLOW_NOT_FOUND',
          ),
        )
      case 'resume':
        return this.#begin(this.#function.resume(command.settlement))
      case 'call':
        return this.#begin(this.#attempts.step(command))
      case 'await': {
        const remainingMs = Math.max(1, Math.ceil(this.#timeoutAtMs - nodeClock.monotonicMs()))
        const timeoutMs = Math.min(command.timeoutMs, remainingMs)
        return withTimeout(nodeTimers, timeoutMs, this.#work, () => undefined, signal)
      }
      case 'transact':
        return this.#attempts.transaction(command)
      case 'sleep':
        return sleep(nodeTimers, command.delayMs, signal)
      default:
        return unreachable(command)
    }
  }

  async #write(write: Extract<Command, { type: 'write' }>): Promise<boolean> {
    try {
      const isWritten = await this.#statement((store, signal) =>
        store.replace(write, signal, this.#tools.leaseMs),
      )
      this.#failures = 0
      this.problem = undefined
      this.#log.recovered()
      return isWritten
    } catch (error) {
      this.#failed(error)
      return false
    }
  }

  /** Keeps trying during an outage, because giving up would lose the result of the last step. */
  async #untilAnswered<Result>(statement: Statement<Result>): Promise<Result> {
    for (;;) {
      try {
        return await this.#statement(statement)
      } catch (error) {
        if (isFenbuError(error, 'WORKFLOW_RECORD_UNREADABLE')) throw error
        this.#failed(error)
      }
      const delayMs = backoffMs(
        READ_BACKOFF_MS,
        retryDelayMsMax(this.#tools.leaseMs),
        this.#failures - 1,
        Math.random(),
      )
      await sleep(nodeTimers, delayMs, this.#abandoned.signal)
    }
  }

  /**
   * A renewal that is given up loses its place in the queue of a busy pool, so the first time limit is long. It still leaves a sixth
   * of the lease to renew it on another connection, in case the first one is silent. The limit then doubles.
   */
  async #statement<Result>(statement: Statement<Result>): Promise<Result> {
    // A renewal begins with two thirds of the lease left, so this warns before the lease expires.
    const warningMs = Math.max(WARNING_MS_MIN, Math.ceil(this.#tools.leaseMs / 3))
    this.#waitWarning ??= nodeTimers.after(warningMs, () => warnOfLateRenewal(this.claimed, warningMs))

    const firstMs = Math.max(STATEMENT_MS_MIN, Math.ceil(this.#tools.leaseMs / 2))
    const timeoutMs = backoffMs(firstMs, STATEMENT_MS_MAX, this.#failures)
    const send = (signal: AbortSignal): Promise<Result> =>
      this.#tools.statements.send(statement, this.leaseEndMs, signal)
    const result = await withDeadline('storing a run', send, timeoutMs, this.#abandoned.signal)

    this.#waitWarning?.cancel()
    this.#waitWarning = undefined
    return result
  }

  #failed(error: unknown): void {
    this.#abandoned.signal.throwIfAborted()
    this.problem = error
    this.#log.failed(error, ++this.#failures)
  }
}
