import { invalidArgument, type QueueArgument } from './queue-argument.ts'

/** Accepted but without effect: every queue pages to disk when memory is short. */
export const queueMode: QueueArgument = {
  name: 'x-queue-mode',
  read(value) {
    if (value !== 'default' && value !== 'lazy') throw invalidArgument(this.name, value, 'default, lazy')
  },
}
