import { type QueueArgument, wholeNumber } from './queue-argument.ts'

/** Maximum total body size of the ready messages. */
export const maxLengthBytes: QueueArgument = {
  name: 'x-max-length-bytes',
  read(value, settings) {
    const max = wholeNumber(this.name, value, 0, Number.MAX_SAFE_INTEGER)
    settings.limits = [...settings.limits, (_messages, bodyBytes) => bodyBytes > max]
    settings.countsBytes = true
  },
}
