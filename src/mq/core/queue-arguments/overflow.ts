import { invalidArgument, type QueueArgument } from './queue-argument.ts'

/** The behaviour of a full queue: drop its oldest messages, reject new ones, or reject and dead-letter them. */
export const overflow: QueueArgument = {
  name: 'x-overflow',
  read(value, settings) {
    if (value !== 'drop-head' && value !== 'reject-publish' && value !== 'reject-publish-dlx')
      throw invalidArgument(this.name, value, 'drop-head, reject-publish, reject-publish-dlx')
    settings.refusesExcess = value !== 'drop-head'
    settings.deadLettersRefused = value === 'reject-publish-dlx'
  },
}
