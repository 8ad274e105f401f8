import { type QueueArgument, wholeNumber } from './queue-argument.ts'

/** The highest priority level. Messages are delivered in strict priority order. */
export const maxPriority: QueueArgument = {
  name: 'x-max-priority',
  read(value, settings) {
    settings.maxPriority = wholeNumber(this.name, value, 0, 255)
  },
}
