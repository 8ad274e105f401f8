import {
  below,
  chance,
  fencedLock,
  fifoQueue,
  type HistoryValue,
  mapEntry,
  pick,
  register,
} from '../../../sim/simulator/index.ts'
import type { Sample } from './random-operations.ts'

/** Objects that run, with so few values that each comes again and again. */
export const SAMPLES: readonly Sample[] = [
  {
    name: 'register',
    object: register,
    make: () => {
      let value: HistoryValue = null
      return (f, argument) => {
        if (f === 'read') return value
        const [expected, next] = f === 'cas' ? (argument as readonly number[]) : [value, argument]
        if (value !== expected) return false
        value = next!
        return f === 'cas' ? true : null
      }
    },
    draw: (random) => {
      const f = pick(random, ['read', 'write', 'cas'])
      const value = below(random, 3)
      return { f, argument: f === 'read' ? null : f === 'write' ? value : [below(random, 3), value] }
    },
  },
  {
    name: 'map',
    object: mapEntry,
    make: () => {
      let entry: readonly [HistoryValue, number] | null = null
      let version = 0
      return (f, argument) => {
        if (f === 'get') return entry
        if (f === 'delete') {
          const isThere = entry !== null
          entry = null
          return isThere
        }
        const [expected, value] =
          f === 'cas' ? (argument as readonly number[]) : [entry?.[1] ?? 0, argument as number]
        if (expected !== (entry?.[1] ?? 0)) return null
        entry = [value!, ++version]
        return version
      }
    },
    draw: (random) => {
      const f = pick(random, ['get', 'get', 'put', 'cas', 'delete'])
      const value = below(random, 2)
      return { f, argument: f === 'put' ? value : f === 'cas' ? [below(random, 4), value] : null }
    },
  },
  {
    name: 'lock',
    object: fencedLock,
    make: () => {
      let held: number | null = null
      let token = 0
      return (f, argument) => {
        if (f === 'acquire' && held !== null) return null
        if (f === 'release' && held !== argument) return false
        held = f === 'acquire' ? ++token : null
        return held ?? true
      }
    },
    draw: (random) =>
      chance(random, 0.5)
        ? { f: 'acquire', argument: null }
        : { f: 'release', argument: 1 + below(random, 3) },
  },
  {
    name: 'queue',
    object: fifoQueue,
    make: () => {
      const values: HistoryValue[] = []
      return (f, argument) => {
        if (f === 'dequeue') return values.shift() ?? null
        values.push(argument)
        return null
      }
    },
    draw: (random) =>
      chance(random, 0.5) ? { f: 'enqueue', argument: below(random, 3) } : { f: 'dequeue', argument: null },
  },
]
