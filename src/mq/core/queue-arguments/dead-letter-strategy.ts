import { invalidArgument, type QueueArgument } from './queue-argument.ts'

/** With `at-least-once`, a dead letter enters its target queue even if that is full and rejects publishes. */
export const deadLetterStrategy: QueueArgument = {
  name: 'x-dead-letter-strategy',
  read(value, settings) {
    if (value !== 'at-most-once' && value !== 'at-least-once')
      throw invalidArgument(this.name, value, 'at-most-once, at-least-once')
    settings.deadLettersAtLeastOnce = value === 'at-least-once'
  },
}
