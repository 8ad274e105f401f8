import { shown, shownError } from '../../../src/platform/base/index.ts'
import { historyError } from './errors.ts'
import type { HistoryEvent, HistoryValue } from './history-event.ts'

/** Formats a history as one JSON object per line. */
export function historyToNdjson(events: readonly HistoryEvent[]): string {
  return events
    .map(
      ({ process, type, f, key, value, time, index }) =>
        `${JSON.stringify({ process, type, f, key, value, time, index })}\n`,
    )
    .join('')
}

/** Parses the output of `historyToNdjson`. Unknown fields are ignored; `key` and `time` are optional. */
export function historyFromNdjson(text: string): HistoryEvent[] {
  return text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line, index) => eventOf(line, index))
}

const TYPES: readonly unknown[] = ['invoke', 'ok', 'fail', 'info'] satisfies HistoryEvent['type'][]

function eventOf(line: string, index: number): HistoryEvent {
  const { process, type, f, key = null, value = null, time = 0 } = fieldsOf(line, index)
  const expected = (name: string, allowed: string, given: unknown): never => {
    throw historyError('HISTORY_INVALID', `event ${index}: ${name} is ${shown(given)}; allowed: ${allowed}`)
  }
  if (!Number.isSafeInteger(process)) expected('process', 'a whole number', process)
  if (!TYPES.includes(type)) expected('type', TYPES.join(', '), type)
  if (typeof f !== 'string') expected('f', 'a text', f)
  if (key !== null && typeof key !== 'string') expected('key', 'a text or null', key)
  if (typeof time !== 'number') expected('time', 'a number of nanoseconds', time)
  return { process, type, f, key, value, time, index } as HistoryEvent
}

function fieldsOf(line: string, index: number): Readonly<Record<string, HistoryValue>> {
  let fields: unknown
  try {
    fields = JSON.parse(line)
  } catch (error) {
    throw historyError('HISTORY_INVALID', `event ${index} is not JSON: ${shownError(error)}`)
  }
  if (typeof fields === 'object' && fields !== null) return fields as Readonly<Record<string, HistoryValue>>
  throw historyError('HISTORY_INVALID', `event ${index} is ${shown(fields)}; allowed: an object`)
}
