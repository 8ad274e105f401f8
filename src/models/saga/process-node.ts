import { type Host, type ModelNode, type RandomSource, seededRandom } from '../../sim/index.ts'
import {
  type Decision,
  retryDelayMs,
  type Saga,
  type SagaStep,
  Settlement,
  type SettlementOutput,
} from '../../transaction/core/index.ts'
import { Provider } from './provider.ts'
import type { SagaDisk } from './saga-disk.ts'
import type { LogKnowledge, LogQuestion, Order, SagaTypes, StepCall } from './saga-types.ts'

/** Time after which a request counts as lost. */
const PATIENCE_MS = 150
/** Poll interval for transactions abandoned by other processes. */
const LOOK_MS = 100
const RETRY_MS = 50
/** Range of request ids for one incarnation. */
const QUESTIONS_MAX = 1_000_000
const LOG = 0

/** The parts of the run that a process uses. */
export interface ProcessSurroundings {
  /** Counts the starts of this node. */
  readonly incarnation: number
  readonly providers: number
  readonly hasConfirm: boolean
  saw(counter: string): void
}

/**
 * A process that provides steps and runs its own transactions: the steps in order, a decision in the log, then
 * confirmation or compensation. It also completes transactions that other processes seem to have abandoned.
 */
export class ProcessNode implements ModelNode<SagaTypes> {
  readonly #host: Host<SagaTypes>
  readonly #around: ProcessSurroundings
  readonly #provider: Provider
  readonly #random: RandomSource
  /** Step names, one for each provider. */
  readonly #names: readonly string[]
  /** Callbacks of the pending requests. */
  readonly #waiting = new Map<number, (answer: LogKnowledge | boolean | undefined) => void>()
  #lastQuestion: number
  /** The newest known incarnation of the log. */
  #connection = 1
  #lookedMs = 0

  constructor(host: Host<SagaTypes>, disk: SagaDisk, around: ProcessSurroundings) {
    this.#host = host
    this.#around = around
    this.#provider = new Provider(host, disk, (counter) => this.#saw(counter))
    this.#random = seededRandom(host.seed)
    this.#names = Array.from({ length: around.providers }, (_, at) => String(at + 1))
    this.#lastQuestion = around.incarnation * QUESTIONS_MAX
  }

  tick(): void {
    if (this.#host.monotonicMs - this.#lookedMs < LOOK_MS) return
    this.#lookedMs = this.#host.monotonicMs
    this.#ask({ type: 'take', names: this.#names }, (knowledge) => {
      for (const saga of knowledge?.claimed ?? []) this.#goOn(saga)
      for (const gid of knowledge?.left ?? []) this.#decide(gid, 'cancel', () => this.#saw('taken over'))
    })
  }

  written(): void {}

  receive(from: number, message: SagaTypes['message']): void {
    if (message.type === 'call') this.#provider.called(from, message)
    else if (message.type === 'called') this.#answered(message.id, message.isDone)
    else if (message.type === 'tell') {
      this.#connection = Math.max(this.#connection, message.connection)
      this.#answered(message.id, message.knowledge)
    }
  }

  request(request: number, order: Order): void {
    const gid = `${this.#host.node}.${this.#around.incarnation}.${request}`
    const end = (decision: Decision): void =>
      this.#decide(gid, decision, (known) => {
        const isKnown = known !== undefined || decision === 'cancel'
        this.#host.answer(
          request,
          known === 'confirm' ? 'executed' : isKnown ? 'not-executed' : 'unknown',
          gid,
        )
      })
    const { providers, hasConfirm } = this.#around
    const steps = order.providers.map((provider, at) => {
      return { number: at + 1, name: this.#names[provider % providers]!, input: '', hasConfirm }
    })
    const goOn = (number: number): void => {
      const step = steps[number - 1]
      if (step === undefined) {
        end('confirm')
        return
      }
      const isPossible = order.impossible !== number
      this.#ask({ type: 'add', gid, steps: steps.slice(0, number) }, (knowledge) => {
        if (!knowledge?.isAdded) end('cancel')
        else
          this.#call(step, { gid, number, operation: 'action' }, isPossible, (isDone) =>
            isDone ? goOn(number + 1) : end('cancel'),
          )
      })
    }
    goOn(1)
  }

  /**
   * Retries until the log answers, possibly with an earlier decision. Undefined means that the transaction has finished
   * and its record is gone.
   */
  #decide(gid: string, decision: Decision, decided: (decision: Decision | undefined) => void): void {
    this.#ask({ type: 'decide', gid, decision }, (knowledge) => {
      if (knowledge === undefined) this.#decide(gid, decision, decided)
      else {
        decided(knowledge.decision)
        for (const saga of knowledge.claimed) this.#goOn(saga)
      }
    })
  }

  #goOn(saga: Saga): void {
    const { gid, attempt } = saga
    if (attempt > 1) this.#saw('told again')
    const settlement = new Settlement(saga)
    const out: SettlementOutput = {
      call: (step, operation) =>
        this.#call(step, { gid, number: step.number, operation }, true, (isDone) =>
          isDone ? settlement.done(step.number, out) : settlement.failed(step.number, 'no answer', out),
        ),
      forget: () => this.#ask({ type: 'forget', gid }, () => {}),
      postpone: (left) => {
        const delayMs = retryDelayMs(attempt, RETRY_MS, this.#random.uint32() / 2 ** 32)
        this.#ask({ type: 'postpone', saga: { gid, attempt }, left, delayMs }, () => {})
      },
    }
    settlement.begin(out)
  }

  #ask(question: LogQuestion, answered: (knowledge: LogKnowledge | undefined) => void): void {
    const id = this.#wait((answer) => answered(answer as LogKnowledge | undefined))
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

  #wait(answered: (answer: LogKnowledge | boolean | undefined) => void): number {
    const id = ++this.#lastQuestion
    this.#waiting.set(id, answered)
    this.#host.after(PATIENCE_MS, () => this.#answered(id, undefined))
    return id
  }

  #answered(id: number, answer: LogKnowledge | boolean | undefined): void {
    const answered = this.#waiting.get(id)
    this.#waiting.delete(id)
    answered?.(answer)
  }

  #saw(counter: string): void {
    if (this.#host.reaches()) this.#around.saw(counter)
  }
}
