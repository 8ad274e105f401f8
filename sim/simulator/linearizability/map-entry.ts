import type { HistoryValue } from '../history/history-event.ts'
import type { SequentialObject } from './sequential-object.ts'

/** The state of one key. */
export interface MapEntry {
  /** Undefined if the key is absent. */
  readonly value: HistoryValue | undefined
  /** Undefined after an indeterminate write; it is then greater than `olderVersion`. */
  readonly version: number | undefined
  readonly olderVersion: number
}

/**
 * One key of a map with increasing versions. `get` returns `[value, version]` or null, `put` the new version, and
 * `delete` whether the key existed. `cas([version, value])` returns the new version, or null on a mismatch; version 0
 * means absent.
 */
export const mapEntry: SequentialObject<MapEntry> = {
  initial: { value: undefined, version: 0, olderVersion: 0 },
  apply: (state, { f, argument, result }) => {
    switch (f) {
      case 'get':
        return result === undefined ? state : seen(state, result as readonly [HistoryValue, number] | null)
      case 'put':
        return written(state, argument, result as number | undefined)
      case 'delete': {
        const isThere = state.value !== undefined
        if (result !== undefined && result !== isThere) return undefined
        return isThere ? { value: undefined, version: 0, olderVersion: newest(state) } : state
      }
      case 'cas':
        return swapped(
          state,
          argument as readonly [number, HistoryValue],
          result as number | null | undefined,
        )
      default:
        return undefined
    }
  },
  identify: (state) => JSON.stringify([state.value, state.version, state.olderVersion]),
  isRead: ({ f, result }) =>
    f === 'get' || ((f === 'cas' || f === 'delete') && !result && result !== undefined),
}

function newest({ version, olderVersion }: MapEntry): number {
  return Math.max(version ?? 0, olderVersion)
}

function seen(state: MapEntry, result: readonly [HistoryValue, number] | null): MapEntry | undefined {
  if (result === null) return state.value === undefined ? state : undefined
  const [value, version] = result
  if (JSON.stringify(value) !== JSON.stringify(state.value)) return undefined
  if (state.version === undefined && version > state.olderVersion) return { ...state, version }
  return version === state.version ? state : undefined
}

function written(state: MapEntry, value: HistoryValue, version: number | undefined): MapEntry | undefined {
  const olderVersion = newest(state)
  return version !== undefined && version <= olderVersion ? undefined : { value, version, olderVersion }
}

function swapped(
  state: MapEntry,
  [expected, value]: readonly [number, HistoryValue],
  result: number | null | undefined,
): MapEntry | undefined {
  const present = state.value === undefined ? 0 : state.version
  const isExpected = present === undefined ? expected > state.olderVersion : expected === present
  if (result === null) return isExpected && present !== undefined ? undefined : state
  return isExpected ? written({ ...state, version: expected }, value, result) : undefined
}
