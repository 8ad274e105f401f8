import type { Outcome } from '../../../src/platform/base/index.ts'
import type { AnyMethod, FieldTable } from '../../../src/protocols/amqp/index.ts'
import type { Broker } from '../../../src/server/broker/core/index.ts'
import { ModelClient } from './model-client.ts'

export const QUEUE = 'orders'
export const DEAD_LETTERS = 'dead orders'

/** Reports the outcome of a client request. */
export type Answer = (request: number, outcome: Outcome) => void

/** Declares the queues, publishes to one of them, and waits for confirms. */
export class ModelPublisher {
  readonly #client: ModelClient
  readonly #answer: Answer
  /** Requests whose messages are not confirmed, oldest first. */
  readonly #open: number[] = []
  #confirmed = 0

  constructor(broker: Broker, args: FieldTable, answer: Answer) {
    this.#answer = answer
    this.#client = new ModelClient(broker, (method) => this.#receive(method))
    for (const [queue, queueArgs] of [
      [DEAD_LETTERS, new Map()],
      [QUEUE, args],
    ] as const)
      this.#client.send('queue.declare', {
        ticket: 0,
        queue,
        passive: false,
        durable: true,
        exclusive: false,
        autoDelete: false,
        noWait: true,
        arguments: queueArgs,
      })
    this.#client.send('confirm.select', { noWait: true })
  }

  publish(request: number, body: string): void {
    this.#open.push(request)
    this.#client.publish(QUEUE, body)
  }

  get hasInput(): boolean {
    return this.#client.hasInput
  }

  poll(): void {
    this.#client.poll()
  }

  close(): void {
    this.#client.close()
    for (const request of this.#open.splice(0)) this.#answer(request, 'unknown')
  }

  #receive({ name, fields }: AnyMethod): void {
    if (name !== 'basic.ack' && name !== 'basic.nack') return
    const { deliveryTag } = fields
    for (; this.#confirmed < deliveryTag; this.#confirmed++)
      this.#answer(this.#open.shift()!, name === 'basic.ack' ? 'executed' : 'unknown')
  }
}
