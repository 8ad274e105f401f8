import type { AnyMethod } from '../../../src/protocols/amqp/index.ts'
import type { Broker } from '../../../src/server/broker/core/index.ts'
import { ModelClient } from './model-client.ts'
import { type Answer, DEAD_LETTERS, QUEUE } from './model-publisher.ts'
import type { Settling } from './mq-types.ts'

/** Observes deliveries and settlements, by message number. */
export interface ConsumerWatch {
  /** The message was delivered, and will be settled as given. */
  delivered(number: number, isRedelivered: boolean, settling: Settling): void
  /** The settlement is durable. */
  lasts(number: number): void
}

interface Get {
  readonly queue: string
  readonly settling: Settling
  /** The request to answer after this get; undefined if more gets follow for it. */
  readonly request: number | undefined
  /** Repeats until the queues are empty. */
  readonly isDrain: boolean
}

/** Gets and settles messages one by one. With transactions, it learns when a settlement is durable. */
export class ModelConsumer {
  readonly #client: ModelClient
  readonly #answer: Answer
  readonly #watch: ConsumerWatch
  readonly #isTransactional: boolean
  readonly #open: Get[] = []
  /** Messages whose transaction is being committed. */
  readonly #committing: number[] = []

  constructor(broker: Broker, isTransactional: boolean, answer: Answer, watch: ConsumerWatch) {
    this.#answer = answer
    this.#watch = watch
    this.#isTransactional = isTransactional
    this.#client = new ModelClient(broker, (method, body) => this.#receive(method, body))
    if (isTransactional) this.#client.send('tx.select', {})
  }

  take(request: number, count: number, settling: Settling): void {
    for (let left = count; left > 0; left--)
      this.#get({ queue: QUEUE, settling, request: left === 1 ? request : undefined, isDrain: false })
  }

  drain(request: number): void {
    this.#get({ queue: QUEUE, settling: 'acknowledge', request, isDrain: true })
  }

  get hasInput(): boolean {
    return this.#client.hasInput
  }

  poll(): void {
    this.#client.poll()
  }

  close(): void {
    this.#client.close()
    for (const { request } of this.#open.splice(0))
      if (request !== undefined) this.#answer(request, 'unknown')
  }

  #get(get: Get): void {
    this.#open.push(get)
    this.#client.send('basic.get', { ticket: 0, queue: get.queue, noAck: false })
  }

  #receive({ name, fields }: AnyMethod, body: string): void {
    if (name === 'tx.commit-ok') this.#watch.lasts(this.#committing.shift()!)
    if (name !== 'basic.get-ok' && name !== 'basic.get-empty') return
    const get = this.#open.shift()!
    const { queue, settling, request, isDrain } = get
    if (name === 'basic.get-ok') {
      const number = Number.parseInt(body, 10)
      // A dead letter arrives without the redelivered flag.
      this.#watch.delivered(number, fields.redelivered || queue === DEAD_LETTERS, settling)
      if (settling !== 'keep') this.#settle(number, fields.deliveryTag, settling)
      if (isDrain) this.#get(get)
      else if (request !== undefined) this.#answer(request, 'executed')
    } else if (isDrain && queue === QUEUE) this.#get({ ...get, queue: DEAD_LETTERS })
    else if (request !== undefined) this.#answer(request, 'executed')
  }

  #settle(number: number, deliveryTag: number, settling: Exclude<Settling, 'keep'>): void {
    if (settling === 'acknowledge') this.#client.send('basic.ack', { deliveryTag, multiple: false })
    else this.#client.send('basic.reject', { deliveryTag, requeue: settling === 'requeue' })
    if (!this.#isTransactional) return
    this.#committing.push(number)
    this.#client.send('tx.commit', {})
  }
}
