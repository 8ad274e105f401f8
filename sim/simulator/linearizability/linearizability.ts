import type { HistoryEvent } from '../history/history-event.ts'
import { type Operation, operationsOf } from '../history/operation.ts'
import { search } from './search.ts'
import type { SequentialObject } from './sequential-object.ts'

/** Enough for 10^5 operations, while an intractable history is abandoned within seconds. */
const CONFIGURATIONS_MAX = 2_000_000
/** Search budget per operation in the first pass over a key. */
const CONFIGURATIONS_EACH_AT_FIRST = 20

export type Linearizability =
  | { readonly verdict: 'legal' }
  /** The search exceeded its budget for these keys; the others are linearizable. */
  | { readonly verdict: 'undecided'; readonly keys: readonly (string | null)[] }
  | IllegalHistory

/** The shortest prefix of one key's history that is not linearizable. */
export interface IllegalHistory {
  readonly verdict: 'illegal'
  readonly key: string | null
  /** The operation whose return makes the history non-linearizable. */
  readonly operation: Operation
  /** The key's events up to that return. */
  readonly events: readonly HistoryEvent[]
  /** The states that the object could be in when the search got stuck. */
  readonly states: readonly string[]
}

/**
 * Checks whether a history is linearizable. Each key is checked separately (locality, Herlihy and Wing 1990).
 * `configurationsMax` limits the work per key.
 */
export function checkLinearizability<State>(
  events: readonly HistoryEvent[],
  object: SequentialObject<State>,
  configurationsMax: number = CONFIGURATIONS_MAX,
): Linearizability {
  let left = [...byKey(events)].map(([key, ofKey]) => ({ key, ofKey, operations: operationsOf(ofKey) }))
  // Start with a small budget for every key: one may fail at once while another is intractable.
  for (let each = CONFIGURATIONS_EACH_AT_FIRST; left.length > 0; each *= 10) {
    const undecided: typeof left = []
    for (const entry of left) {
      const bound = Math.min(configurationsMax, each * entry.operations.length)
      const result = search(entry.operations, object, bound)
      if (result.verdict === 'illegal')
        return shortest(entry.key, entry.ofKey, result.furthest, object, configurationsMax)
      if (result.verdict === 'undecided') undecided.push(entry)
    }
    if (
      undecided.length > 0 &&
      undecided.every(({ operations }) => each * operations.length >= configurationsMax)
    )
      return { verdict: 'undecided', keys: undecided.map(({ key }) => key) }
    left = undecided
  }
  return { verdict: 'legal' }
}

/** Searches for the shortest non-linearizable prefix. Every prefix of a linearizable history is linearizable. */
function shortest<State>(
  key: string | null,
  events: readonly HistoryEvent[],
  furthest: number,
  object: SequentialObject<State>,
  configurationsMax: number,
): IllegalHistory {
  const ends = events.filter(({ type }) => type === 'ok')
  const upTo = (end: number): readonly HistoryEvent[] => events.slice(0, events.indexOf(ends[end]!) + 1)
  // The history is linearizable before `furthest`, and that return is usually the culprit, so start with small steps.
  let low = furthest
  let high = ends.length - 1
  for (let step = 0; low < high; ) {
    const middle = Math.min(low + step, high - 1)
    const isIllegal = search(operationsOf(upTo(middle)), object, configurationsMax).verdict === 'illegal'
    if (isIllegal) high = middle
    else low = middle + 1
    step = isIllegal ? 0 : 2 * step + 1
  }
  const beginning = upTo(high)
  const operations = operationsOf(beginning)
  const result = search(operations, object, configurationsMax)
  const operation = operations.find(({ returnedAt }) => returnedAt === ends[high]!.index)!
  return {
    verdict: 'illegal',
    key,
    operation,
    events: beginning,
    states: result.verdict === 'illegal' ? result.states : [],
  }
}

function byKey(events: readonly HistoryEvent[]): Map<string | null, HistoryEvent[]> {
  const keys = new Map<string | null, HistoryEvent[]>()
  for (const event of events) {
    const ofKey = keys.get(event.key)
    if (ofKey) ofKey.push(event)
    else keys.set(event.key, [event])
  }
  return keys
}
