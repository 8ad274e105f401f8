import type { Host, ModelNode } from '../../simulator/index.ts'
import type { SagaDisk } from './saga-disk.ts'
import type { SagaTypes } from './saga-types.ts'

/** The database that holds the saga log. Its connections deliver no duplicates, and nothing from before a restart. */
export class LogNode implements ModelNode<SagaTypes> {
  readonly #host: Host<SagaTypes>
  /** The in-memory tables, whose latest changes may not be durable yet. */
  readonly #tables: SagaDisk
  readonly #connection: number
  /** Requests received so far; a duplicate is the same object. */
  readonly #received = new Set<SagaTypes['message']>()
  #writes = 0

  constructor(host: Host<SagaTypes>, disk: SagaDisk, connection: number) {
    this.#host = host
    this.#tables = disk.copy()
    this.#connection = connection
  }

  tick(): void {}

  written(): void {}

  receive(from: number, message: SagaTypes['message']): void {
    if (message.type !== 'ask') return
    const { id, question } = message
    if (this.#received.has(message)) return
    this.#received.add(message)
    const connection = this.#connection
    if (message.connection !== connection) {
      this.#host.send(from, { type: 'reply', id, connection, result: undefined })
      return
    }
    const unit = { question, nowMs: this.#host.monotonicMs }
    const result = this.#tables.answer(unit)
    this.#host.persist(++this.#writes, unit)
    this.#host.sendAfter(this.#writes, from, { type: 'reply', id, connection, result })
  }

  request(request: number): void {
    this.#host.answer(request, 'not-executed')
  }
}
