import type { HistoryEvent, HistoryValue } from '../../../sim/simulator/index.ts'

/**
 * Parses a history from a diagram. Each line is a process, each pair of brackets an operation from invocation to
 * return, and `=` its result. Without a closing bracket it is indeterminate; `]!` marks a failure.
 *
 * ```
 * [write 1]        [read = 2]
 *    [write 2          ]
 * ```
 *
 * Several values form a list.
 */
export function drawnHistory(drawing: string): HistoryEvent[] {
  const events: { readonly column: number; readonly event: Omit<HistoryEvent, 'index'> }[] = []
  for (const [process, line] of drawing.split('\n').entries())
    for (const match of line.matchAll(/\[([^\]]+)(\]!?)?/g)) {
      const [whole, text = '', closing] = match
      const [call = '', result = ''] = text.split('=').map((part) => part.trim())
      const [f = '', ...given] = call.split(/\s+/)
      const common = { process, f, key: null, time: 0 }
      events.push({ column: match.index, event: { ...common, type: 'invoke', value: valueIn(given) } })
      const column = match.index + whole.length - (closing?.length ?? 0)
      if (closing === ']')
        events.push({ column, event: { ...common, type: 'ok', value: valueIn(result.split(/\s+/)) } })
      if (closing === ']!') events.push({ column, event: { ...common, type: 'fail', value: null } })
    }
  // What begins and ends in the same column overlaps.
  const isEnd = ({ event }: (typeof events)[number]): number => (event.type === 'invoke' ? 0 : 1)
  events.sort((a, b) => a.column - b.column || isEnd(a) - isEnd(b))
  return events.map(({ event }, index) => ({ ...event, index }))
}

function valueIn(texts: readonly string[]): HistoryValue {
  const values = texts.filter((text) => text !== '').map((text) => JSON.parse(text) as HistoryValue)
  return values.length > 1 ? values : (values[0] ?? null)
}
