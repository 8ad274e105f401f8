import type { HistoryEvent, HistoryValue } from './history-event.ts'

/**
 * Formats a history for Jepsen's checkers knossos and elle, one EDN map per line. They check one object at a time, so
 * pass the events of one key. A string that starts with a colon becomes a keyword, as elle expects in transactions:
 * `[[':append', 'x', 1], [':r', 'x', null]]`.
 */
export function historyToEdn(events: readonly HistoryEvent[]): string {
  const arguments_ = new Map<number, HistoryValue>()
  return events
    .map((event) => {
      if (event.type === 'invoke') arguments_.set(event.process, event.value)
      const { process, type, f, value, time, index } = asInJepsen(
        event,
        arguments_.get(event.process) ?? null,
      )
      return `{:process ${process}, :type :${type}, :f :${f}, :value ${edn(value)}, :time ${time}, :index ${index}}\n`
    })
    .join('')
}

/**
 * Applies Jepsen's conventions: an operation without a result repeats its arguments, and a false condition is a `fail`.
 */
function asInJepsen(event: HistoryEvent, invoked: HistoryValue): HistoryEvent {
  if (event.type !== 'ok') return event.type === 'invoke' ? event : { ...event, value: invoked }
  if (event.value === false) return { ...event, type: 'fail', value: invoked }
  return event.value === true || (event.value === null && invoked !== null)
    ? { ...event, value: invoked }
    : event
}

function edn(value: HistoryValue): string {
  if (value === null) return 'nil'
  if (typeof value === 'string') return /^:[^\s"]+$/.test(value) ? value : JSON.stringify(value)
  if (typeof value !== 'object') return String(value)
  if (Array.isArray(value)) return `[${value.map(edn).join(' ')}]`
  return `{${Object.entries(value)
    .map(([name, inner]) => `${JSON.stringify(name)} ${edn(inner)}`)
    .join(', ')}}`
}
