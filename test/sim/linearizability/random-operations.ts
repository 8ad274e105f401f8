import {
  chance,
  type HistoryEvent,
  type HistoryValue,
  pick,
  type SequentialObject,
} from '../../../sim/simulator/index.ts'
import type { Random } from '../../../src/platform/base/index.ts'

/** An object that runs, and what its clients may ask of it. */
export interface Sample<State = unknown> {
  readonly name: string
  readonly object: SequentialObject<State>
  /** Creates a new object, on which each call runs at once and returns its result. */
  readonly make: () => (f: string, argument: HistoryValue) => HistoryValue
  readonly draw: (random: Random) => { readonly f: string; readonly argument: HistoryValue }
}

export interface HistoryShape {
  readonly processes: number
  readonly operations: number
  /** Share of indeterminate operations; half of them never happen. */
  readonly lost: number
  readonly key?: string | null
}

interface Client {
  process: number
  stage: 'idle' | 'asked' | 'done'
  event: Pick<HistoryEvent, 'f' | 'value'>
  result: HistoryValue
}

/** Operations of several processes, each with a random instant between its invocation and its end: legal by construction. */
export function legalHistory(sample: Sample, random: Random, shape: HistoryShape): HistoryEvent[] {
  const run = sample.make()
  const events: HistoryEvent[] = []
  const clients = Array.from(
    { length: shape.processes },
    (_, process): Client => ({
      process,
      stage: 'idle',
      event: { f: '', value: null },
      result: null,
    }),
  )
  let processes = shape.processes
  let left = shape.operations
  const record = ({ process, event }: Client, type: HistoryEvent['type'], value: HistoryValue): void => {
    events.push({ process, type, f: event.f, key: shape.key ?? null, value, time: 0, index: events.length })
  }
  while (left > 0 || clients.some(({ stage }) => stage !== 'idle')) {
    const client = pick(random, clients)
    if (client.stage === 'idle') {
      if (left-- <= 0) continue
      const { f, argument } = sample.draw(random)
      client.event = { f, value: argument }
      record(client, 'invoke', argument)
      client.stage = 'asked'
    } else if (client.stage === 'asked' && !chance(random, shape.lost / 2)) {
      client.result = run(client.event.f, client.event.value)
      client.stage = 'done'
    } else {
      const isLost = client.stage === 'asked' || chance(random, shape.lost / 2)
      record(client, isLost ? 'info' : 'ok', isLost ? null : client.result)
      if (isLost) client.process = processes++
      client.stage = 'idle'
    }
  }
  return events
}

/** The same history with one result changed to that of another operation of the same kind. */
export function withOneResultChanged(events: readonly HistoryEvent[], random: Random): HistoryEvent[] {
  const ends = events.filter(({ type }) => type === 'ok')
  if (ends.length === 0) return [...events]
  const changed = pick(random, ends)
  const value = pick(
    random,
    ends.filter(({ f }) => f === changed.f),
  ).value
  return events.map((event) => (event === changed ? { ...event, value } : event))
}
