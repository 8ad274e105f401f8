import { isFenbuError, LinkedSignal } from '../../platform/base/index.ts'
import { AttemptTimer } from '../../platform/base/internal.ts'
import { nodeClock, nodeTimers } from '../../platform/host/index.ts'
import { checkCallsOfStep, STEP_KEY } from '../../platform/step/index.ts'
import { guardListeners, log, loggable } from '../../platform/telemetry/index.ts'
import {
  type Attempt,
  type Call,
  type Command,
  type Defect,
  type Encoded,
  type FailureReason,
  labelOf,
  ON_ABORT_INDEX,
  type Run,
  type Write,
  workflowError,
} from '../core/index.ts'
import type { ActionCall, FlowCall } from '../flow.ts'
import type { Spans } from '../spans.ts'
import type { RunStore } from '../store/run-store.ts'
import { decode, encodeResult, storedErrorOf } from '../values.ts'
import { CurrentAttempt } from './current-attempt.ts'
import { isAnswer, readableErrorOf } from './failures.ts'
import { withObservedSignal } from './observed-signal.ts'
import type { RunWriter } from './run-writer.ts'
import type { RunningFunction } from './running-function.ts'
import type { Steps } from './steps.ts'
import type { Transactions } from './transactions.ts'

/** The parts of a worker that all of its executions share. */
export interface AttemptTools {
  readonly store: RunStore
  /** The runs as the worker's own connection reaches them. */
  readonly ownStore: RunStore | undefined
  readonly writer: RunWriter
  readonly steps: Steps
  readonly transactions: Transactions
  readonly spans: Spans | undefined
  readonly leaseMs: number
}

type StepCommand = Extract<Command, { type: 'call' }>

/** Ends an attempt, and rolls back its transaction, for a reason that makes the run stuck. */
class DefectError extends Error {
  readonly defect: Defect

  constructor(defect: Defect) {
    super(defect.message)
    this.defect = defect
  }
}

/** Runs the actions and compensations of one execution, one at a time, each with its time limit and its span. */
export class Attempts {
  readonly #run: Run
  readonly #function: RunningFunction
  readonly #tools: AttemptTools
  /** Ends the attempt in flight. */
  #current: CurrentAttempt | undefined
  #interruption: Error | undefined

  constructor(run: Run, running: RunningFunction, tools: AttemptTools) {
    this.#run = run
    this.#function = running
    this.#tools = tools
    running.onDefect = (defect) => this.#current?.abort(new DefectError(defect))
  }

  async step(call: StepCommand): Promise<Attempt> {
    const { steps, leaseMs } = this.#tools
    const { operation } = this.#function.effectAt(call.index)
    const { timeoutMs } = operation
    const graceMs = Math.max(leaseMs, timeoutMs)
    const isAction = call.step.operation === 'action'
    if (!isAction) await steps.endOfActions(call.step)

    return this.#attempt(call, async (signal) => {
      let hasReadSignal = false
      const invoke = ({ metadata }: FlowCall): Promise<unknown> => {
        const given = isAction && operation.isInterruptible ? this.#interruptible(signal) : signal
        const read = (): AbortSignal => {
          hasReadSignal = true
          return given
        }
        const argument = isAction ? this.#actionCall(call, metadata) : { metadata }
        return this.#invokeStep(call, withObservedSignal(argument, read))
      }
      const result = await steps.run(call.step, invoke, { signal, timeoutMs }, graceMs)

      const mayBeUnfinished =
        (hasReadSignal && signal.aborted) ||
        this.#function.mayHaveReturnedEarly(isAction && operation.isInterruptible)
      return mayBeUnfinished ? undefined : this.#encoded(call, result)
    })
  }

  async transaction(call: Extract<Command, { type: 'transact' }>): Promise<Attempt> {
    if (call.index === ON_ABORT_INDEX && this.#function.effectAt(call.index).compensate === undefined) {
      const message =
        'its onAbort must run, but the definition no longer has one: restore it, or do that work by hand and resolve the run'
      return { type: 'defect', defect: { code: 'WORKFLOW_REPLAY_MISMATCH', message } }
    }

    return this.#attempt(call, async (signal) => {
      let value = ''
      const writeOf = (result: unknown, found?: Run): Write | undefined => {
        value = this.#encoded(call, result)
        const write = call.commitOf(value, found)
        if (write && 'code' in write) throw new DefectError(write)
        return write
      }

      const key = `${call.step.number} ${call.step.gid}`
      const { operation } = this.#function.effectAt(call.index)
      const { timeoutMs } = operation
      await this.#tools.transactions.run((tx) => this.#invoke(call, tx), writeOf, { key, signal, timeoutMs })
      return value
    })
  }

  /** Aborts the attempt in flight, and refuses later ones. */
  interrupt(reason: Error): void {
    this.#interruption = reason
    this.#current?.abort(reason)
  }

  /** Tells the step in flight to stop, which then costs no attempt. A step that has not read its signal keeps its result. */
  requestStop(reason: Error): void {
    this.#current?.requestStop(reason)
  }

  /** `work` resolves with undefined if it was interrupted. */
  async #attempt(call: Call, work: (signal: AbortSignal) => Promise<Encoded | undefined>): Promise<Attempt> {
    const { operation, context } = this.#function.effectAt(call.index)
    const { spans } = this.#tools
    const { defect } = this.#function
    const isAction = call.step.operation === 'action'
    if (defect && isAction) return { type: 'defect', defect }

    const isTransaction = operation.kind === 'transaction'
    const current = new CurrentAttempt(isTransaction)
    this.#current = current
    const timedOut = (poolAdvice: string): void => {
      const pool = isTransaction ? ', which includes the wait for a connection of the pool' : ''
      const text = `${labelOf(operation)} has passed its timeoutMs of ${operation.timeoutMs}${pool}${poolAdvice}`
      current.abort(workflowError('WORKFLOW_TIMEOUT', text))
    }
    const world = { timers: nodeTimers, clock: nodeClock }
    const timer = new AttemptTimer(world, operation.timeoutMs, timedOut, !isTransaction)
    const { signal } = current
    timer.attachTo(signal)
    if (!isTransaction) guardListeners(signal)

    const name = `${isAction ? operation.kind : 'compensate'} ${operation.name}`
    const limited = (): Promise<Encoded | undefined> => current.run(work)
    try {
      if (this.#interruption) throw this.#interruption
      const value = await context.run(() => (spans ? spans.attempt(this.#run, name, limited) : limited()))
      return value === undefined ? { type: 'interrupted' } : { type: 'succeeded', value }
    } catch (thrown) {
      const error = readableErrorOf(thrown)
      // An action that has timed out may still be running, so it has not stopped.
      const isStop = this.#function.isStoppedBy(error) || (signal.aborted && !isAnswer(error))
      const hasStopped = isStop && !current.isAborted

      // An ORM may report a lost connection while the application's work is still running.
      if (isTransaction) current.abort(error)
      if (error instanceof DefectError) return { type: 'defect', defect: error.defect }
      if (hasStopped || this.#interruption) return { type: 'interrupted' }

      const reason = this.#reasonOf(error, operation.kind)
      if (reason === 'transient' || (reason === 'final' && !isAction))
        log('workflow.attempt.failed', { workflow: this.#run.name, id: this.#run.id, operation: name, error })
      return { type: 'failed', error: { ...storedErrorOf(error), isDeclared: reason === 'final' }, reason }
    } finally {
      timer.cancel()
      this.#current = undefined
    }
  }

  #interruptible(signal: AbortSignal): AbortSignal {
    return guardListeners(new LinkedSignal([signal, this.#function.readSignal()]).signal)
  }

  /** Completes the `ActionCall`. The options of an RPC call accept all its members. */
  #actionCall({ index, progress }: StepCommand, metadata: FlowCall['metadata']): Omit<ActionCall, 'signal'> {
    const { operation } = this.#function.effectAt(index)
    const attempt = this.#current

    const report = (value: unknown): void => {
      if (this.#current !== attempt) return
      const encoded = encodeResult(`the progress of ${labelOf(operation)}`, value)
      const defect = typeof encoded === 'string' ? progress.report(encoded) : encoded
      if (defect) attempt?.abort(new DefectError(defect))
    }
    const call = { metadata, progress: report, lastProgress: decode(progress.last) }
    return loggable(call, call.lastProgress)
  }

  /** A barrier would let one of several calls of a method take effect, and perhaps the compensation of another one. */
  async #invokeStep(call: Call, argument: FlowCall): Promise<unknown> {
    const { operation } = this.#function.effectAt(call.index)
    if (!operation.isGuarded) return this.#invoke(call, argument)

    const attempt = this.#current
    const refuse = (what: string): never => {
      const message = `${labelOf(operation)} ${what}, and a barrier admits only one call for each step: give each call its own step, or declare guarded: false if there is no barrier`
      const error = new DefectError({ code: 'WORKFLOW_FUNCTION_INVALID', message })
      attempt?.abort(error)
      throw error
    }

    const sent = new Map<string, Buffer>()
    const stopChecking = checkCallsOfStep(argument.metadata[STEP_KEY], (method, args) => {
      if (sent.get(method)?.equals(args) === false) refuse(`calls ${method} twice with different arguments`)
      sent.set(method, Buffer.from(args))
    })
    try {
      return await this.#invoke(call, argument)
    } catch (error) {
      if (isFenbuError(error, 'TX_STEP_TWICE')) refuse('calls two guarded functions')
      throw error
    } finally {
      stopChecking()
    }
  }

  #invoke({ index, step, value }: Call, argument: object): unknown {
    const { action, compensate } = this.#function.effectAt(index)
    return step.operation === 'action' ? action(argument) : compensate?.(decode(value), argument)
  }

  #encoded({ index, step }: Call, result: unknown): Encoded {
    const label = labelOf(this.#function.effectAt(index).operation)
    const encoded = encodeResult(`the result of ${label}`, step.operation === 'action' ? result : undefined)
    if (typeof encoded !== 'string') throw new DefectError(encoded)
    return encoded
  }

  #reasonOf(error: unknown, kind: 'step' | 'transaction'): FailureReason {
    if (isAnswer(error)) return 'final'
    if (kind === 'step') return isFenbuError(error, 'TX_STEP_OVER') ? 'duplicate' : 'transient'
    return isFenbuError(error, 'TX_CONFLICT') || this.#tools.store.database.isConflict(error)
      ? 'conflict'
      : 'transient'
  }
}
