import { DURATION_MS_MAX, type QueueArgument, wholeNumber } from './queue-argument.ts'

/** Message TTL, in ms. An expired message is dropped, or dead-lettered as `expired`. */
export const messageTtl: QueueArgument = {
  name: 'x-message-ttl',
  read(value, settings) {
    settings.messageTtlMs = wholeNumber(this.name, value, 0, DURATION_MS_MAX)
  },
}
