import {
  type Decision,
  isPivot,
  PIVOT_NUMBER,
  retryDelayMs,
  type Saga,
  type SagaStep,
  Settlement,
  type SettlementOutput,
} from '../../../src/transaction/core/index.ts'
import { chance, type Host, type ModelNode, type RandomSource, seededRandom } from '../../simulator/index.ts'
import { Provider } from './provider.ts'
import type { SagaDisk } from './saga-disk.ts'
import type { Order, SagaTypes } from './saga-types.ts'
import type { LogRequest, LogResult, StepCall } from './saga-units.ts'

/** Time after which a request counts as lost. */
const TIMEOUT_MS = 150
/** Poll interval for transactions abandoned by other processes. */
const POLL_MS = 100
const RETRY_MS = 50
/** Range of request ids for one incarnation. */
const REQUESTS_MAX = 1_000_000
const LOG = 0
/** Share of the recoveries of a pivot in which the process only resolves it. */
const LACKS_STEPS = 0.3

/** The parts of the run that a process uses. */
export interface ProcessEnvironment {
  /** Counts the starts of this node. */
  readonly incarnation: number
  readonly providers: number
  readonly hasConfirm: boolean
  saw(counter: string): void
}

/**
 * A process that provides steps and runs its own transactions: the steps in order, a decision in the log or by a pivot, then
 * confirmation or compensation. It also completes transactions that other processes seem to have abandoned.
 */
export class ProcessNode implements ModelNode<SagaTypes> {
  readonly #host: Host<SagaTypes>
  readonly #env: ProcessEnvironment
  readonly #provider: Provider
  readonly #random: RandomSource
  /** Step names, one for each provider. */
  readonly #names: readonly string[]
  /** Callbacks of the pending requests. */
  readonly #waiting = new Map<number, (answer: LogResult | boolean | undefined) => void>()
  #lastRequest: number
  /** The newest known incarnation of the log. */
  #connection = 1
  #polledMs = 0

  constructor(host: Host<SagaTypes>, disk: SagaDisk, env: ProcessEnvironment) {
    this.#host = host
    this.#env = env
    this.#provider = new Provider(host, disk, (counter) => this.#saw(counter))
    this.#random = seededRandom(host.seed)
    this.#names = Array.from({ length: env.providers }, (_, at) => String(at + 1))
    this.#lastRequest = env.incarnation * REQUESTS_MAX
  }

  tick(): void {
    if (this.#host.monotonicMs - this.#polledMs < POLL_MS) return
    this.#polledMs = this.#host.monotonicMs
    this.#ask({ type: 'take', names: this.#names }, (result) => {
      for (const saga of result?.claimed ?? []) this.#goOn(saga)
      for (const gid of result?.left ?? [])
        this.#decide(gid, 'cancel', undefined, () => this.#saw('taken over'))
    })
  }

  written(): void {}

  receive(from: number, message: SagaTypes['message']): void {
    if (message.type === 'call') this.#provider.called(from, message)
    else if (message.type === 'resolve') this.#provider.resolve(from, message)
    else if (message.type === 'called') this.#answered(message.id, message.isDone)
    else if (message.type === 'reply') {
      this.#connection = Math.max(this.#connection, message.connection)
      this.#answered(message.id, message.result)
    }
  }

  request(request: number, order: Order): void {
    const gid = `${this.#host.node}.${this.#env.incarnation}.${request}`
    const { providers, hasConfirm } = this.#env
    const stepAt = (provider: number, number: number): SagaStep => {
      const name = this.#names[provider % providers]!
      return { number, name, input: '', hasConfirm: hasConfirm && number !== PIVOT_NUMBER }
    }
    const steps = order.providers.map((provider, at) => stepAt(provider, at + 1))
    const pivot = order.pivot === undefined ? undefined : stepAt(order.pivot, PIVOT_NUMBER)
    /** `logged`: the steps without the pivot, if this process knows that the log has exactly these. */
    const end = (decision: Decision, logged?: readonly SagaStep[]): void =>
      this.#decide(gid, decision, logged, (known) => {
        const isKnown = known !== undefined || decision === 'cancel'
        this.#host.answer(
          request,
          known === 'confirm' ? 'executed' : isKnown ? 'not-executed' : 'unknown',
          gid,
        )
      })
    const commit = (): void => {
      if (pivot === undefined || order.skipsPivot) end('confirm', steps)
      else
        this.#commitPivot(gid, pivot, order.impossible !== PIVOT_NUMBER, (hasCommitted) => {
          if (hasCommitted) {
            this.#host.answer(request, 'executed', gid)
            this.#goOn({ gid, decision: 'confirm', steps, attempt: 0, ageMs: 0 })
          } else end('cancel', steps)
        })
    }
    const goOn = (number: number): void => {
      const step = steps[number - 1]
      if (step === undefined) {
        if (order.pauseMs === undefined) commit()
        else this.#host.after(order.pauseMs, commit)
        return
      }
      const isPossible = order.impossible !== number
      const begun = steps.slice(0, number)
      this.#ask({ type: 'add', gid, steps: pivot ? [pivot, ...begun] : begun }, (result) => {
        if (!result?.isAdded) end('cancel')
        else
          this.#call(step, { gid, number, operation: 'action' }, isPossible, (isDone) =>
            isDone ? goOn(number + 1) : end('cancel', begun),
          )
      })
    }
    goOn(1)
  }

  /** Sends the commit once. Unless it succeeds, the pivot is resolved, which is retried until its database answers. */
  #commitPivot(
    gid: string,
    pivot: SagaStep,
    isPossible: boolean,
    ended: (hasCommitted: boolean) => void,
  ): void {
    const resolve = (): void =>
      this.#resolve(gid, pivot, (hasCommitted) =>
        hasCommitted === undefined ? resolve() : ended(hasCommitted),
      )
    this.#call(pivot, { gid, number: PIVOT_NUMBER, operation: 'action' }, isPossible, (isDone) =>
      isDone ? ended(true) : resolve(),
    )
  }

  /**
   * Retries until the log answers, possibly with an earlier decision. Undefined means that the transaction has finished
   * and its record is gone, or that its cancel is provisional.
   */
  #decide(
    gid: string,
    decision: Decision,
    steps: readonly SagaStep[] | undefined,
    decided: (decision: Decision | undefined) => void,
  ): void {
    this.#ask({ type: 'decide', gid, decision, steps }, (result) => {
      if (result === undefined) this.#decide(gid, decision, steps, decided)
      else {
        decided(result.decision)
        for (const saga of result.claimed) this.#goOn(saga)
      }
    })
  }

  #goOn(saga: Saga): void {
    const { gid, attempt, steps } = saga
    if (attempt > 1) this.#saw('decision resent')
    const lacksSteps = steps.some(isPivot) && chance(this.#random, LACKS_STEPS)
    const settlement = new Settlement(saga, lacksSteps ? 'this process lacks the steps' : undefined)
    const out: SettlementOutput = {
      call: (step, operation) =>
        this.#call(step, { gid, number: step.number, operation }, true, (isDone) =>
          isDone ? settlement.done(step.number, out) : settlement.failed(step.number, 'no answer', out),
        ),
      resolvePivot: (pivot) =>
        this.#resolve(gid, pivot, (hasCommitted) => {
          if (hasCommitted) this.#saw('pivot found committed')
          if (hasCommitted === undefined) settlement.failed(pivot.number, 'no answer', out)
          else settlement.resolved(hasCommitted, out)
        }),
      forget: () => this.#ask({ type: 'forget', gid }, () => {}),
      postpone: (left, _, decision) => {
        const delayMs = retryDelayMs(Math.max(attempt, 1), RETRY_MS, this.#random.uint32() / 2 ** 32)
        const postpone = ({ attempt }: Saga): void =>
          this.#ask({ type: 'postpone', saga: { gid, attempt, decision }, left, delayMs }, () => {})
        if (attempt > 0) postpone(saga)
        else
          this.#ask({ type: 'decide', gid, decision, steps }, (result) => result?.claimed.forEach(postpone))
      },
    }
    settlement.begin(out)
  }

  /** The answer is undefined after a timeout. */
  #resolve(gid: string, { name }: SagaStep, answered: (hasCommitted: boolean | undefined) => void): void {
    const id = this.#wait((answer) => answered(answer as boolean | undefined))
    this.#host.send(Number(name), { type: 'resolve', id, gid })
  }

  #ask(question: LogRequest, answered: (result: LogResult | undefined) => void): void {
    const id = this.#wait((answer) => answered(answer as LogResult | undefined))
    this.#host.send(LOG, { type: 'ask', id, connection: this.#connection, question })
  }

  #call(
    { name }: SagaStep,
    { gid, number, operation }: StepCall,
    isPossible: boolean,
    answered: (isDone: boolean) => void,
  ): void {
    const id = this.#wait((answer) => answered(answer === true))
    this.#host.send(Number(name), { type: 'call', id, isPossible, gid, number, operation })
  }

  #wait(answered: (answer: LogResult | boolean | undefined) => void): number {
    const id = ++this.#lastRequest
    this.#waiting.set(id, answered)
    this.#host.after(TIMEOUT_MS, () => this.#answered(id, undefined))
    return id
  }

  #answered(id: number, answer: LogResult | boolean | undefined): void {
    const answered = this.#waiting.get(id)
    this.#waiting.delete(id)
    answered?.(answer)
  }

  #saw(counter: string): void {
    if (this.#host.reaches()) this.#env.saw(counter)
  }
}
