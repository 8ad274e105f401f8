import { type QueueArgument, wholeNumber } from './queue-argument.ts'

/** Maximum number of ready messages. `x-overflow` determines what happens beyond it. */
export const maxLength: QueueArgument = {
  name: 'x-max-length',
  read(value, settings) {
    const max = wholeNumber(this.name, value, 0, Number.MAX_SAFE_INTEGER)
    settings.limits = [...settings.limits, (messages) => messages > max]
  },
}
