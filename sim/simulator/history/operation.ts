import { historyError } from './errors.ts'
import type { HistoryEvent, HistoryValue } from './history-event.ts'

/** An operation from its invocation to its end. */
export interface Operation {
  readonly process: number
  readonly f: string
  readonly key: string | null
  readonly argument: HistoryValue
  /** Undefined for an indeterminate operation, which may or may not have happened, with any result. */
  readonly result: HistoryValue | undefined
  /** Index of the event with which it began. */
  readonly invokedAt: number
  /** Index of the event with which it ended; infinite if it may still take effect. */
  readonly returnedAt: number
}

/** The operations of a history in invocation order, without those that definitely failed. */
export function operationsOf(events: readonly HistoryEvent[]): Operation[] {
  const running = new Map<number, HistoryEvent>()
  const ended = new Map<HistoryEvent, HistoryEvent>()
  for (const event of events) {
    const begun = running.get(event.process)
    if ((event.type === 'invoke') === (begun !== undefined)) throw outOfOrder(event, begun)
    if (begun === undefined) running.set(event.process, event)
    else {
      running.delete(event.process)
      ended.set(begun, event)
    }
  }
  return events
    .filter((event) => event.type === 'invoke' && ended.get(event)?.type !== 'fail')
    .map((begun) => operationOf(begun, ended.get(begun)))
}

function operationOf(begun: HistoryEvent, end: HistoryEvent | undefined): Operation {
  const { process, f, key, value: argument, index: invokedAt } = begun
  return end?.type === 'ok'
    ? { process, f, key, argument, result: end.value, invokedAt, returnedAt: end.index }
    : { process, f, key, argument, result: undefined, invokedAt, returnedAt: Number.POSITIVE_INFINITY }
}

function outOfOrder({ index, process, type, f }: HistoryEvent, begun: HistoryEvent | undefined): Error {
  const state = begun === undefined ? 'no pending operation' : `${begun.f} of event ${begun.index} pending`
  return historyError(
    'HISTORY_INVALID',
    `event ${index}: ${type} ${f} of process ${process}, which has ${state}`,
  )
}
