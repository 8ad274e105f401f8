import { type QueueArgument, shortText } from './queue-argument.ts'

/** The exchange for rejected, expired and overflowing messages. The empty name is the default exchange. */
export const deadLetterExchange: QueueArgument = {
  name: 'x-dead-letter-exchange',
  read(value, settings) {
    settings.deadLetterExchange = shortText(this.name, value)
  },
}
