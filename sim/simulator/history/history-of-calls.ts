import type { Call, ModelTypes } from '../model.ts'
import type { HistoryEvent, HistoryValue } from './history-event.ts'

/** A model's operation in the terms of the objects in `linearizability/`. */
export interface NamedOperation {
  readonly f: string
  readonly key: string | null
  readonly value: HistoryValue
}

/** The history of the clients of a simulated or explored run, with a process for each call. */
export function historyOfCalls<T extends ModelTypes>(
  calls: readonly Call<T>[],
  name: (operation: T['operation']) => NamedOperation,
): HistoryEvent[] {
  const events: HistoryEvent[] = []
  for (const [process, { operation, outcome, value, askedAt, answeredAt }] of calls.entries()) {
    const { f, key, value: argument } = name(operation)
    events.push({ process, type: 'invoke', f, key, value: argument, time: 0, index: askedAt })
    if (answeredAt === Number.POSITIVE_INFINITY) continue
    const result = outcome === 'executed' ? (value as HistoryValue) : null
    events.push({ process, type: TYPES[outcome], f, key, value: result, time: 0, index: answeredAt })
  }
  return events.sort((a, b) => a.index - b.index)
}

const TYPES = { executed: 'ok', 'not-executed': 'fail', unknown: 'info' } as const
