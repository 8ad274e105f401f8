import { invalidArgument, type QueueArgument } from './queue-argument.ts'

/** One consumer receives all messages in order. The next one takes over when it is cancelled. */
export const singleActiveConsumer: QueueArgument = {
  name: 'x-single-active-consumer',
  read(value, settings) {
    if (typeof value !== 'boolean') throw invalidArgument(this.name, value, 'true or false')
    settings.isSingleActiveConsumer = value
  },
}
