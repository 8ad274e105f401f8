import { mqError } from '../errors.ts'
import { deadLetterExchange } from './dead-letter-exchange.ts'
import { type QueueArgument, shortText } from './queue-argument.ts'

/** The routing key for dead letters, instead of their original one. */
export const deadLetterRoutingKey: QueueArgument = {
  name: 'x-dead-letter-routing-key',
  read(value, settings, { args }) {
    settings.deadLetterRoutingKey = shortText(this.name, value)
    if (!args.has(deadLetterExchange.name))
      throw mqError(
        'MQ_PRECONDITION_FAILED',
        `invalid arg '${this.name}': it needs ${deadLetterExchange.name}`,
      )
  },
}
