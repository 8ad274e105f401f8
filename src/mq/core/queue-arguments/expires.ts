import { DURATION_MS_MAX, type QueueArgument, wholeNumber } from './queue-argument.ts'

/** Queue TTL: the queue is deleted after this many ms without consumers, `basic.get` or redeclaration. */
export const expires: QueueArgument = {
  name: 'x-expires',
  read(value, settings) {
    settings.expiresMs = wholeNumber(this.name, value, 1, DURATION_MS_MAX)
  },
}
