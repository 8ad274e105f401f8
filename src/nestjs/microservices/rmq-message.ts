import type { Delivery } from '../../mq/internal.ts'
import { invalidOption, optionError } from '../../platform/base/index.ts'
import { amqplibPropertiesOf } from './amqplib-format.ts'
import { WHERE } from './options.ts'
import type { Decision, Settlement } from './settlement.ts'

/** The result of `RmqContext.getMessage`, with the members of a message of amqplib. */
export class RmqMessage {
  readonly fields: Record<string, unknown>
  readonly properties: Record<string, unknown>
  readonly content: Buffer
  readonly #settlement: Settlement

  constructor(delivery: Delivery, settlement: Settlement) {
    const { method, properties, body } = delivery.message
    const { consumerTag, deliveryTag } = method.fields
    // A retry is a new message for the broker, but a redelivery for the handler.
    const { redelivered, exchange = method.fields.exchange, routingKey } = delivery
    this.fields = { consumerTag, deliveryTag, redelivered, exchange, routingKey }
    this.properties = amqplibPropertiesOf(properties)
    this.content = Buffer.from(body.buffer, body.byteOffset, body.length)
    this.#settlement = settlement
  }

  /** Throws `OPTION_INVALID`. */
  static settle(message: unknown, decision: Decision, allUpTo = false): void {
    if (typeof message !== 'object' || message === null || !(#settlement in message))
      throw optionError(
        'OPTION_INVALID',
        `${WHERE}: ack, nack or reject got another value than a message; pass the result of context.getMessage() itself`,
      )
    if (allUpTo) throw invalidOption(WHERE, 'allUpTo', allUpTo, 'false; call ack or nack for each message')
    message.#settlement.decide(decision)
  }
}
