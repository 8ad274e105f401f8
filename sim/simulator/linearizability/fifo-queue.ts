import type { SequentialObject } from './sequential-object.ts'

/**
 * A FIFO queue. `enqueue` returns null; `dequeue` returns the oldest value, or null if it is empty. The state holds one
 * line of JSON per value.
 */
export const fifoQueue: SequentialObject<string> = {
  initial: '',
  apply: (state, { f, argument, result }) => {
    if (f === 'enqueue') return `${state}${JSON.stringify(argument)}\n`
    if (f !== 'dequeue') return undefined
    if (result === undefined) return state.slice(state.indexOf('\n') + 1)
    if (result === null) return state === '' ? state : undefined
    const oldest = `${JSON.stringify(result)}\n`
    return state.startsWith(oldest) ? state.slice(oldest.length) : undefined
  },
  identify: (state) => state,
  isRead: ({ f, result }) => f === 'dequeue' && result === null,
}
