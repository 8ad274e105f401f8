import type { HistoryValue } from '../history/history-event.ts'
import type { SequentialObject } from './sequential-object.ts'

/** A register, initially null, with `read`, `write` and `cas([expected, next])`, which returns whether it swapped. */
export const register: SequentialObject<HistoryValue> = {
  initial: null,
  apply: (state, { f, argument, result }) => {
    switch (f) {
      case 'read':
        return result === undefined || same(result, state) ? state : undefined
      case 'write':
        return argument
      case 'cas': {
        const [expected, next] = argument as readonly HistoryValue[]
        const swaps = same(expected!, state)
        if (result !== undefined && result !== swaps) return undefined
        return swaps ? next! : state
      }
      default:
        return undefined
    }
  },
  identify: (state) => JSON.stringify(state),
  isRead: ({ f, result }) => f === 'read' || (f === 'cas' && result === false),
}

function same(a: HistoryValue, b: HistoryValue): boolean {
  return a === b || (typeof a === 'object' && JSON.stringify(a) === JSON.stringify(b))
}
