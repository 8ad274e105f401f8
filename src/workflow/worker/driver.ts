import {
  backoffMs,
  isFenbuError,
  sleep,
  type Timer,
  unlessCode,
  unreachable,
} from '../../platform/base/index.ts'
import { nodeClock, nodeTimers, peerTimers } from '../../platform/host/index.ts'
import { log, TaskLog } from '../../platform/telemetry/index.ts'
import {
  type Attempt,
  type Command,
  type Defect,
  defaultTickLimitMs,
  endsWithoutCode,
  execute,
  OwnedRun,
  type Request,
  type Run,
  retryDelayMsMax,
  runLabel,
  type WorkerWorld,
  workflowError,
} from '../core/index.ts'
import { storedErrorOf } from '../values.ts'
import { warnOfUnconfirmedLease } from '../warnings.ts'
import { Attempts, type AttemptTools } from './attempts.ts'
import { type Definition, RunningFunction } from './running-function.ts'
import { type Statement, Statements } from './statements.ts'

const READ_BACKOFF_MS = 50
/** The share of the lease that is left when running work is told to stop. */
const LEASE_MARGIN = 0.1

/** Executes one claimed run: it carries out the core's commands with SQL, timers and the application's functions. */
export class Driver {
  readonly claimed: Run
  /** The error of the last statement, until a write gets an answer. */
  problem: unknown
  readonly #owned: OwnedRun
  readonly #definition: Definition
  readonly #tools: AttemptTools
  readonly #function: RunningFunction
  readonly #attempts: Attempts
  readonly #statements: Statements
  /** Most executions never read its signal, which would cost them more than their statements. */
  readonly #abandoned = new AbortController()
  #isAbandoned = false
  /** Ends the wait for `#work`. */
  #endWait: (() => void) | undefined
  readonly #log = new TaskLog('write of a workflow run')
  #work: Promise<Request | Attempt | undefined> = Promise.resolve(undefined)
  /** True while the function or a step runs. Unlike a transaction, neither can be stopped by force. */
  #isWorking = false
  /** Runs while the core waits for the database instead of for the function or the step. */
  #leaseWatch: { readonly leaseEndMs: number; timer: Timer } | undefined
  /** The monotonic time at which a scheduled job times out. */
  #timeoutAtMs = Number.POSITIVE_INFINITY

  constructor(
    claimed: Run,
    definition: Definition,
    world: WorkerWorld,
    tools: AttemptTools,
    defect?: Defect,
  ) {
    this.claimed = claimed
    this.#owned = new OwnedRun(claimed, world)
    this.#definition = definition
    this.#tools = tools
    this.#function = new RunningFunction(claimed, definition)
    this.#function.defect = defect
    this.#attempts = new Attempts(claimed, this.#function, tools)
    this.#statements = new Statements(tools.store, tools.ownStore, tools.writer, tools.leaseMs)
  }

  get leaseEndMs(): number {
    return this.#owned.leaseEndMs
  }

  /** The value that the function has thrown in this execution, with its stack. */
  get thrown(): unknown {
    return this.#function.thrown
  }

  /**
   * Resolves with the row that the execution has left, or with undefined if it has lost or abandoned the run. `onEnding` is called
   * when only the write of the run's end is left.
   */
  run(onEnding: () => void): Promise<Run | undefined> {
    return this.#drive(execute(this.#owned), onEnding)
  }

  /** Like `run`, but releases the run with this due time instead of executing it. */
  giveBack(dueMs: number): Promise<Run | undefined> {
    return this.#drive(this.#owned.release(dueMs))
  }

  async #drive(execution: ReturnType<typeof execute>, onEnding?: () => void): Promise<Run | undefined> {
    let timeLimit: Timer | undefined
    try {
      timeLimit = this.#limitTime()

      let command = execution.next().value
      while (command.type !== 'stop') {
        this.#watchLease(command)
        if (command.type === 'write' && endsWithoutCode(command.run.record)) onEnding?.()
        const reply = await this.#carryOut(command)
        if (this.#isAbandoned) return undefined
        command = execution.next(reply).value
        this.#reportCancellation()
      }
      if (command.released) return command.released
      log('workflow.lost', { workflow: this.claimed.name, id: this.claimed.id })
    } catch (error) {
      if (!this.#isAbandoned) throw error
    } finally {
      timeLimit?.cancel()
      this.#leaseWatch?.timer.cancel()
    }

    this.abandon()
    return undefined
  }

  /** Tells the function through `flow.signal` that the process is closing. */
  requestStop(): void {
    this.#function.interrupt(this.#interruption('is closing, and another one continues'))
  }

  /** Rolls back a transaction, after which the execution releases its run. Other work in flight is abandoned. */
  interrupt(): void {
    if (this.#isWorking) this.abandon()
    else this.#attempts.interrupt(this.#interruption('no longer executes'))
  }

  /** Ends the execution without a further statement. The run keeps its lease until that expires. */
  abandon(): void {
    const reason = this.#interruption('no longer executes')
    this.#isAbandoned = true
    this.#abandoned.abort(reason)
    this.#endWait?.()
    this.#attempts.interrupt(reason)
    this.#function.requestStop(reason)
  }

  /** The timeout acts like a cancellation: the run waits for a step that is running, but not for the function itself. */
  #limitTime(): Timer | undefined {
    const { timeoutMs, nextTick } = this.#definition
    if (nextTick === undefined) return undefined
    const limitMs = timeoutMs ?? defaultTickLimitMs(nextTick, this.#owned.world.nowMs())
    if (!Number.isFinite(limitMs)) return undefined

    this.#timeoutAtMs = nodeClock.monotonicMs() + limitMs
    return nodeTimers.after(limitMs, () => {
      this.#timeoutAtMs = Number.POSITIVE_INFINITY

      // The compensations of a failed or cancelled run must not be stopped.
      if (this.#owned.record.outcome) return
      const text =
        timeoutMs === undefined
          ? 'the job has run for an hour or more, and a later tick is due: if it needs longer, give its schedule a timeoutMs'
          : `the job has passed its timeoutMs of ${timeoutMs}`
      const error = workflowError('WORKFLOW_TIMEOUT', text)
      this.#owned.timeOut({ ...storedErrorOf(error), isDeclared: false })
      this.#function.requestStop(error)
    })
  }

  /**
   * Tells running work to stop before another worker can take the run over. After a blocked event loop the renewal still gets
   * one margin, in which it can show that the run was not taken over.
   */
  #watchLease({ type }: Command): void {
    const { leaseEndMs } = this
    const isWaitingForDatabase = this.#isWorking && type !== 'await'
    if (isWaitingForDatabase && this.#leaseWatch?.leaseEndMs === leaseEndMs) return
    this.#leaseWatch?.timer.cancel()
    this.#leaseWatch = undefined
    if (!isWaitingForDatabase) return

    const marginMs = this.#tools.leaseMs * LEASE_MARGIN
    const delayMs = Math.max(0, leaseEndMs - this.#owned.world.nowMs() - 2 * marginMs)
    const timer = nodeTimers.after(delayMs, () => {
      watch.timer = peerTimers.after(marginMs, () => this.#stopBeforeTakeover())
    })
    const watch = { leaseEndMs, timer }
    this.#leaseWatch = watch
  }

  #stopBeforeTakeover(): void {
    if (!this.#isWorking) return
    const reason = this.#interruption('could not renew the lease of')
    warnOfUnconfirmedLease(this.claimed)
    this.#attempts.requestStop(reason)
    this.#function.interrupt(reason)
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
    const onEnd = (): void => {
      if (this.#work === work) this.#isWorking = false
    }
    work.then(onEnd, onEnd)
    this.#work = work
    this.#isWorking = true
  }

  #carryOut(command: Exclude<Command, { type: 'stop' }>): Promise<unknown> | undefined {
    switch (command.type) {
      case 'write':
        return this.#write(command)
      case 'read':
        return this.#untilAnswered((store, deadline) => store.read(this.claimed, deadline))
      case 'read-children':
        return this.#untilAnswered((store, deadline) => store.findAll(command.keys, deadline))
      case 'check-ancestors':
        return this.#untilAnswered((store, deadline) => store.isAnyCancelled(command.keys, deadline))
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
        return this.#awaitWork(Math.min(command.timeoutMs, remainingMs))
      }
      case 'transact':
        return this.#attempts.transaction(command)
      case 'sleep':
        return sleep(nodeTimers, command.delayMs, this.#abandoned.signal)
      default:
        return unreachable(command)
    }
  }

  /** Resolves with undefined after the timeout, or when the execution is abandoned. */
  #awaitWork(timeoutMs: number): Promise<Request | Attempt | undefined> {
    return new Promise((resolve, reject) => {
      const end = (reply?: Request | Attempt): void => {
        timer.cancel()
        resolve(reply)
      }
      const timer = nodeTimers.after(timeoutMs, end)
      this.#endWait = end
      this.#work.then(end, (error: unknown) => {
        timer.cancel()
        reject(error)
      })
    })
  }

  async #write(write: Extract<Command, { type: 'write' }>): Promise<boolean> {
    try {
      const isWritten = await this.#statements.write(write, this.leaseEndMs, this.#abandoned)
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
        return await this.#statements.send(statement, this.leaseEndMs, this.#abandoned.signal)
      } catch (error) {
        if (isFenbuError(error, 'WORKFLOW_RECORD_UNREADABLE')) throw error
        this.#failed(error)
      }
      const delayMs = backoffMs(
        READ_BACKOFF_MS,
        retryDelayMsMax(this.#tools.leaseMs),
        this.#statements.failures - 1,
        Math.random(),
      )
      await sleep(nodeTimers, delayMs, this.#abandoned.signal)
    }
  }

  #failed(error: unknown): void {
    this.#abandoned.signal.throwIfAborted()
    this.problem = error
    this.#log.failed(error, this.#statements.failures)
  }
}
