import { AsyncContext } from '../../platform/async-context/index.ts'
import { assert, isObservable, lastValue, propertyOf, shownError } from '../../platform/base/index.ts'
import { guardListeners } from '../../platform/telemetry/index.ts'
import { signalSchemaOf, type WorkflowContract } from '../contract.ts'
import {
  type Defect,
  type EffectOperation,
  type Encoded,
  labelOf,
  type NextTick,
  ON_ABORT_INDEX,
  type Operation,
  type Request,
  type Run,
  type Settlement,
  type StoredError,
  type StoredOutcome,
  workflowError,
} from '../core/index.ts'
import type { Flow, WaitOptions } from '../flow.ts'
import type { Retry } from '../options.ts'
import { type ChildOutcome, childOutcomeOf } from '../status.ts'
import { decode, encodeResult, errorOf, loggedErrorOf, storedErrorOf } from '../values.ts'
import { warnOfUnusedRetry } from '../warnings.ts'
import { isAnswer, readableErrorOf } from './failures.ts'
import { withObservedSignal } from './observed-signal.ts'
import {
  childrenOf,
  clearingOf,
  continuationOf,
  type EffectOptions,
  effectOf,
  ON_ABORT,
  sleepOf,
  waitOf,
} from './operations.ts'
import { isInAttempt } from './transactions.ts'
import { childContractOf, validatedChildren, validatedContinuation, validatedResult } from './validation.ts'

export type WorkflowFunction = (flow: Flow, input: unknown) => unknown

export interface Definition extends Pick<Run, 'name' | 'version'> {
  readonly run: WorkflowFunction
  /** The contract with which this process has defined a version of the workflow. */
  readonly contractOf?: (version: number) => WorkflowContract | undefined
  /** The defaults of its steps and transactions. */
  readonly retry: Retry
  readonly hasRetryOption: boolean
  /** Most of its runs that this process executes at once. Infinity if only the limit of the process applies. */
  readonly concurrency: number
  readonly perKey?: { readonly key: (input: unknown) => unknown; readonly limit: number } | undefined
  readonly perSecond?: number | undefined
  readonly onAbort?: ((input: unknown, tx: object) => unknown) | undefined
  /** The time limit of each execution of a scheduled job, in ms. */
  readonly timeoutMs?: number | undefined
  /** Set for a scheduled job. */
  readonly nextTick?: NextTick
}

/** A step or a transaction with the application's functions. Their last argument is the call or the transaction. */
export interface RequestedEffect {
  readonly operation: EffectOperation
  readonly action: (argument: object) => unknown
  readonly compensate: ((result: unknown, argument: object) => unknown) | undefined
  /** The async context in which the workflow function has requested it. */
  readonly context: AsyncContext
}

interface Pending {
  readonly operation: Operation
  resolve(value: unknown): void
  reject(error: unknown): void
}

const BUGS: readonly unknown[] = ['TypeError', 'ReferenceError']

/**
 * One call of a workflow function, which advances only when `resume` settles its pending operation. When the run waits, this object
 * is dropped with that promise unsettled, so no `catch` or `finally` runs, and the garbage collector frees the function's state.
 */
export class RunningFunction {
  /** The first misuse of the flow. From then on no operation is accepted. */
  defect: Defect | undefined
  /** Called with that defect, which may occur while a step runs. */
  onDefect: ((defect: Defect) => void) | undefined
  /** The value that the function has thrown, for the log. */
  thrown: unknown
  readonly #run: Run
  readonly #definition: Definition
  readonly #effects = new Map<number, RequestedEffect>()
  /** The errors of operations. They are no bugs of the function if it passes them on. */
  readonly #operationErrors = new Map<unknown, StoredError>()
  readonly #stop = new AbortController()
  #hasReadSignal = false
  /** Unlike `#hasReadSignal`, it is not set by an interruptible step. */
  #hasReadFlowSignal = false
  /** True if another execution continues the run, and that is the only reason to stop. After any other, the run is undone. */
  #isInterrupted = false
  #operations = 0
  #pending: Pending | undefined
  #onRequest: (request: Request) => void = () => {}

  constructor(run: Run, definition: Definition) {
    this.#run = run
    this.#definition = definition
  }

  /** Starts the function, or settles its pending operation. Resolves with what it does next. */
  async resume(settlement: Settlement | undefined): Promise<Request> {
    const request = await new Promise<Request>((resolve) => {
      this.#onRequest = resolve
      if (this.defect) resolve({ type: 'defect', defect: this.defect })
      else if (settlement) this.#settle(settlement)
      else void this.#start()
    })

    // `Promise.all` has requested its second operation by now, so not even the first one begins.
    if (this.defect) return { type: 'defect', defect: this.defect }

    // The function may have left work out, so nothing that follows it may be stored.
    return request.type === 'operation' && this.mayHaveReturnedEarly() ? { type: 'interrupted' } : request
  }

  effectAt(index: number): RequestedEffect {
    const effect = index === ON_ABORT_INDEX ? this.#onAbort() : this.#effects.get(index)
    assert(effect !== undefined, 'the core calls only effects that the function has requested')
    return effect
  }

  /** Returns `flow.signal`, to which the application's code may react from now on. */
  readSignal(): AbortSignal {
    if (!this.#hasReadSignal) guardListeners(this.#stop.signal)
    this.#hasReadSignal = true
    return this.#stop.signal
  }

  /** Aborts `flow.signal` because the run is cancelled, has timed out or is lost. */
  requestStop(reason: Error): void {
    this.#isInterrupted = false
    this.#stop.abort(reason)
  }

  /** Aborts `flow.signal` so that another execution continues the run. */
  interrupt(reason: Error): void {
    if (!this.#stop.signal.aborted) this.#isInterrupted = true
    this.#stop.abort(reason)
  }

  /** True if the application's code may have returned because of `interrupt`. An interruptible action has `flow.signal` too. */
  mayHaveReturnedEarly(isInterruptible = false): boolean {
    return this.#isInterrupted && (isInterruptible || this.#hasReadFlowSignal)
  }

  /** True if an error counts as the reaction to `flow.signal`. Libraries replace the reason of an abort by errors of their own. */
  isStoppedBy(thrown: unknown): boolean {
    return this.#hasReadSignal && this.#stop.signal.aborted && !isAnswer(thrown)
  }

  get #contract(): WorkflowContract | undefined {
    return this.#definition.contractOf?.(this.#run.version)
  }

  /** True if nothing that the function requests next will be stored, so that it needs no validation. */
  get #isReplaying(): boolean {
    const { journal, outcome } = this.#run.record
    return this.#operations < journal.length || outcome !== undefined
  }

  /** It undoes the start, so it gets the first input even after `continueWith`. */
  #onAbort(): RequestedEffect {
    const { input, continued } = this.#run.record
    const { onAbort } = this.#definition
    const compensate =
      onAbort && ((_: unknown, tx: object): unknown => onAbort(decode(continued?.firstInput ?? input), tx))
    return { operation: ON_ABORT, action: () => {}, compensate, context: AsyncContext.current() }
  }

  async #start(): Promise<void> {
    let end: Request
    try {
      const workflowFunction = this.#definition.run
      const value = await workflowFunction(this.#flow(), decode(this.#run.record.input))
      const result = isObservable(value) ? await lastValue(value) : value
      const contract = this.#isReplaying ? undefined : this.#contract
      if (this.mayHaveReturnedEarly()) end = { type: 'interrupted' }
      else if (contract && !this.#pending) end = returned(await validatedResult(contract, result))
      else end = returned(encodeResult('the result of the function', result))
    } catch (error) {
      const thrown = readableErrorOf(error)
      end = this.isStoppedBy(thrown) ? { type: 'interrupted' } : this.#threw(thrown)
    }

    if (this.#pending)
      this.#refuse(`the function has ended without awaiting ${labelOf(this.#pending.operation)}`)
    else this.#onRequest(end)
  }

  #threw(thrown: unknown): Request {
    const ofOperation = this.#operationErrors.get(thrown)
    // The rebuilt error of an operation has only its first cause.
    const causes = ofOperation?.causes
    const isDeclared = ofOperation?.isDeclared ?? isAnswer(thrown)
    const error = { ...storedErrorOf(thrown), ...(causes && { causes }), isDeclared }
    this.thrown = causes ? loggedErrorOf(error) : thrown
    if (this.#definition.hasRetryOption && this.#operations === 0 && !isDeclared) warnOfUnusedRetry(this.#run)

    const location = /^\s+(at .{1,500})/m.exec(String(propertyOf(thrown, 'stack')))?.[1]
    return { type: 'threw', error, location, isBug: BUGS.includes(error.name) && !ofOperation }
  }

  #settle(settlement: Settlement): void {
    const pending = this.#pending
    this.#pending = undefined
    if (!('error' in settlement)) {
      pending?.resolve(
        'value' in settlement
          ? decode(settlement.value)
          : settlement.outcomes.map((each) => this.#outcomeOf(each)),
      )
      return
    }

    const error = errorOf(settlement.error)
    this.#operationErrors.set(error, settlement.error)
    pending?.reject(error)
  }

  #outcomeOf(stored: StoredOutcome): ChildOutcome<unknown> {
    const outcome = childOutcomeOf(stored)
    if (outcome.state === 'failed' && typeof stored === 'object')
      this.#operationErrors.set(outcome.error, stored)
    return outcome
  }

  #flow(): Flow {
    const effect =
      (kind: EffectOperation['kind']) =>
      <Result>(name: string, action: unknown, options: EffectOptions = {}): Promise<Result> =>
        this.#request(() => {
          const operation = effectOf(kind, name, action, options, this.#definition.retry)
          const requested = {
            operation,
            action,
            compensate: options.compensate,
            context: AsyncContext.current(),
          }
          this.#effects.set(this.#operations, requested as RequestedEffect)
          return operation
        })

    const children = <Result>(
      kind: 'call' | 'all',
      name: string,
      workflow: Pick<Run, 'name' | 'version'>,
      inputs: readonly unknown[],
    ): Promise<Result> =>
      this.#request(
        () => childrenOf(kind, name, workflow, inputs),
        (operation) => {
          const contract = childContractOf(workflow)
          return contract && validatedChildren(contract, operation, inputs)
        },
      )

    const readSignal = (): AbortSignal => {
      this.#hasReadFlowSignal = true
      return this.readSignal()
    }
    const flow: Omit<Flow, 'signal'> = {
      id: this.#run.id,
      step: effect('step'),
      transaction: effect('transaction'),
      call: (name, workflow, input) => children('call', name, workflow, [input]),
      all: (name, workflow, inputs) => children('all', name, workflow, inputs),
      continueWith: (input, options = {}) =>
        this.#request(
          () => continuationOf(this.#run, input, options),
          (operation) => {
            // Without a version, the state is the schema's output, which a second pass would transform again.
            if (options.version === undefined) return undefined
            const contract = this.#definition.contractOf?.(operation.version)
            return contract && validatedContinuation(contract, operation, input)
          },
        ),
      clearDeadline: () => this.#request(clearingOf),
      sleep: (name, durationMs) => this.#request(() => sleepOf(name, durationMs)),
      waitFor: <Value>(name: string, options: WaitOptions = {}) =>
        this.#request<Value>(() => {
          const operation = waitOf(name, options)

          // No sender could end a wait for a name that the contract lacks.
          if (this.#contract && !this.#isReplaying) signalSchemaOf('flow.waitFor', this.#contract, name)
          return operation
        }),
    }
    return withObservedSignal(flow, readSignal)
  }

  /** A refused operation never settles. If it threw, the function could take the mistake for a failure of its work. */
  #request<Result, Checked extends Operation = Operation>(
    checked: () => Checked,
    validated?: (operation: Checked) => Promise<Checked> | undefined,
  ): Promise<Result> {
    const settled = new Promise<unknown>((resolve, reject) => {
      // Here it must throw, because a rollback or a compensation may be waiting for the end of the caller.
      if (isInAttempt()) {
        const message =
          'an operation was requested inside a step or a transaction: move it into the workflow function'
        this.#refuse(message)
        throw workflowError('WORKFLOW_FUNCTION_INVALID', message)
      }

      let operation: Checked
      try {
        operation = checked()
      } catch (error) {
        return this.#refuse(shownError(error))
      }
      if (this.#pending)
        return this.#refuse(
          `${labelOf(operation)} was requested while ${labelOf(this.#pending.operation)} was pending: await one operation at a time, as in a for loop, or run children in parallel with flow.all`,
        )

      const validation = this.#isReplaying ? undefined : validated?.(operation)
      this.#operations++
      this.#pending = { operation, resolve, reject }
      if (validation)
        void validation.then((valid) => this.#onRequest({ type: 'operation', operation: valid }))
      else this.#onRequest({ type: 'operation', operation })
    })

    // The failure of an operation that the function awaits only later must not end the process.
    settled.catch(() => {})
    return settled as Promise<Result>
  }

  #refuse(message: string): void {
    this.defect ??= { code: 'WORKFLOW_FUNCTION_INVALID', message }
    this.#onRequest({ type: 'defect', defect: this.defect })
    this.onDefect?.(this.defect)
  }
}

function returned(encoded: Encoded | Defect): Request {
  return typeof encoded === 'string'
    ? { type: 'returned', value: encoded }
    : { type: 'defect', defect: encoded }
}
