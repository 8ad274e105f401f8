import type { Run } from '../../../src/workflow/core/index.ts'
import type { Host } from '../../simulator/index.ts'
import type { BarrierAnswer } from '../barrier/barrier-types.ts'
import type { Reply, Statement, StepCall } from './statements.ts'
import { DATABASE, SERVICE, TIMEOUT_MS, type WorkflowTypes } from './workflow-types.ts'

type Answer = Reply | BarrierAnswer

/** The requests of one process. A callback gets undefined after the time limit, although its request may still arrive. */
export class Connections {
  readonly #host: Host<WorkflowTypes>
  readonly #pending = new Map<Answer['call'], (answer: Answer | undefined) => void>()
  #offsetMs: number
  #tokens = 0

  constructor(host: Host<WorkflowTypes>, databaseMs: number) {
    this.#host = host
    this.#offsetMs = databaseMs - host.monotonicMs
  }

  /** An estimate of the database's time. Late replies and faults of the clock make it wrong, which must not affect safety. */
  nowMs(): number {
    return Math.round(this.#host.monotonicMs + this.#offsetMs)
  }

  token(): string {
    return `${this.#host.seed}.${++this.#tokens}`
  }

  query(statement: Statement, then: (rows: readonly Run[] | undefined) => void): void {
    this.#send(DATABASE, statement, (answer) => then(answer?.type === 'reply' ? answer.rows : undefined))
  }

  /** Retries until the database replies. */
  read(id: string, then: (run: Run | undefined) => void): void {
    this.query({ type: 'read', id }, (rows) => (rows ? then(rows[0]) : this.read(id, then)))
  }

  call(call: StepCall, then: (verdict: BarrierAnswer['verdict'] | undefined) => void): void {
    this.#send(SERVICE, call, (answer) => then(answer?.type === 'answer' ? answer.verdict : undefined))
  }

  receive(message: WorkflowTypes['message']): void {
    if (message.type === 'reply' && this.#pending.has(message.call))
      this.#offsetMs = message.nowMs - this.#host.monotonicMs
    if ('call' in message) this.#settle(message.call, message)
  }

  #send(to: number, request: Answer['call'], then: (answer: Answer | undefined) => void): void {
    this.#pending.set(request, then)
    this.#host.send(to, request)
    this.#host.after(TIMEOUT_MS, () => this.#settle(request, undefined))
  }

  #settle(request: Answer['call'], answer: Answer | undefined): void {
    const then = this.#pending.get(request)
    this.#pending.delete(request)
    then?.(answer)
  }
}
