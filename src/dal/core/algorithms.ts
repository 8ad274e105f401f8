import type { ColumnKind } from './catalog.ts'
import { BUCKETS, bucketOf, bucketOwners } from './hash.ts'
import { untypedKey } from './key-text.ts'
import { DAY_MS, daysOf } from './time.ts'

/** One actual table: `<logical name>_<suffix>` in the source of that index. */
export interface Shard {
  readonly source: number
  readonly suffix: string
}

export type IntervalUnit = 'day' | 'month' | 'year'

/** An algorithm as the layout records it. */
export type AlgorithmSpec =
  | { readonly type: 'hash'; readonly tablesPerSource: number }
  /** The hash chooses only the source, whose one table has no suffix. For `shards()`. */
  | { readonly type: 'source' }
  /** `fingerprint` holds the function's results for fixed keys, so that a changed function is noticed. */
  | { readonly type: 'function'; readonly tablesPerSource: number; readonly fingerprint: string }
  | {
      readonly type: 'range'
      readonly ranges: readonly { readonly below?: string; readonly source: number }[]
    }
  | { readonly type: 'interval'; readonly unit: IntervalUnit; readonly from: string; readonly to: string }

export type Interval = AlgorithmSpec & { readonly type: 'interval' }

export type ShardFunction = (key: string, shards: number) => number

/** Maps canonical keys to shards. Bound tables share one instance. */
export interface Algorithm {
  readonly spec: AlgorithmSpec
  readonly shards: readonly Shard[]
  readonly keyKinds: readonly ColumnKind[]
  /** The shard of each bucket. Only hashing algorithms have it. */
  readonly byBucket?: readonly Shard[]
  /** Undefined if no shard can hold the key. */
  shardOf(key: string): Shard | undefined
  /** The shards that hold keys from `low` to `high`, both included. Only ordered algorithms have it. */
  shardsBetween?(low: bigint | undefined, high: bigint | undefined): readonly Shard[]
}

const HASHABLE: readonly ColumnKind[] = ['integer', 'text', 'uuid']

export function algorithmOf(spec: AlgorithmSpec, sources: number, shardFunction?: ShardFunction): Algorithm {
  if (spec.type === 'range') {
    const shards = spec.ranges.map(({ source }, index) => ({ source, suffix: String(index) }))
    const bounds = spec.ranges.map(({ below }) => (below === undefined ? undefined : BigInt(below)))
    return ordered(spec, ['integer'], shards, [undefined, ...bounds])
  }

  if (spec.type === 'interval') {
    const periods = periodsOf(spec.unit, spec.from, spec.to)
    const shards = periods.slice(0, -1).map(({ name }, index) => ({ source: index % sources, suffix: name }))
    const bounds = periods.map(({ startMs }) => BigInt(startMs))
    return ordered(spec, ['time', 'instant'], shards, bounds)
  }

  if (spec.type === 'source') {
    const shards = Array.from({ length: sources }, (_, source) => ({ source, suffix: '' }))
    const byBucket = bucketOwners(sources).map((source) => shards[source]!)
    // The caller of `of(key)` names no table, so the source must not depend on the type of a column.
    const shardOf = (key: string): Shard | undefined => byBucket[bucketOf(untypedKey(key))]
    return { spec, shards, keyKinds: [...HASHABLE, 'folded-text'], byBucket, shardOf }
  }

  const { tablesPerSource } = spec
  const shards = Array.from({ length: sources * tablesPerSource }, (_, index) => ({
    source: Math.floor(index / tablesPerSource),
    suffix: String(index % tablesPerSource),
  }))
  if (spec.type === 'function')
    return { spec, shards, keyKinds: HASHABLE, shardOf: (key) => shards[shardFunction!(key, shards.length)] }

  const byBucket = bucketOwners(sources).map(
    (source, bucket) => shards[source * tablesPerSource + (bucket % tablesPerSource)]!,
  )
  return { spec, shards, keyKinds: HASHABLE, byBucket, shardOf: (key) => byBucket[bucketOf(key)] }
}

/** The results of a function for fixed keys. The layout records them, so these keys must never change. */
export function fingerprintOf(shardFunction: ShardFunction, shards: number): string {
  const keys = Array.from({ length: 32 }, (_, n) => [
    String(n),
    String(7n ** BigInt(n % 22) + BigInt(BUCKETS)),
  ])
  const resultOf = (key: string): string => {
    try {
      return String(shardFunction(key, shards))
    } catch {
      // A function for text keys may reject these.
      return '-'
    }
  }
  return [...keys.flat(), 'a', 'n', 'z', 'A', 'Z'].map(resultOf).join(' ')
}

/** Shard `i` holds the keys from `bounds[i]` up to, but not including, `bounds[i + 1]`; undefined is unbounded. */
function ordered(
  spec: AlgorithmSpec,
  keyKinds: readonly ColumnKind[],
  shards: readonly Shard[],
  bounds: readonly (bigint | undefined)[],
): Algorithm {
  const isBelow = (a: bigint | undefined, b: bigint | undefined): boolean =>
    a === undefined || b === undefined || a < b
  const shardsBetween = (low: bigint | undefined, high: bigint | undefined): readonly Shard[] => {
    const end = high === undefined ? undefined : high + 1n
    return shards.filter((_, index) => isBelow(low, bounds[index + 1]) && isBelow(bounds[index], end))
  }
  return {
    spec,
    shards,
    keyKinds,
    shardsBetween,
    shardOf: (key) => shardsBetween(BigInt(key), BigInt(key))[0],
  }
}

/** The end of the last period, in ms since 1970. */
export function endMsOf({ unit, from, to }: Interval): number {
  return periodsOf(unit, from, to).at(-1)!.startMs
}

/** The periods from the one that contains `from` to the first that starts at or after `to`, in UTC. */
function periodsOf(unit: IntervalUnit, from: string, to: string): { name: string; startMs: number }[] {
  const partsOf = (date: string) => date.split('-').map(Number) as [number, number, number]
  const msOf = (year: number, month: number, day: number): number => (daysOf(year, month) + day - 1) * DAY_MS
  const endMs = msOf(...partsOf(to))

  let [year, month, day] = partsOf(from)
  if (unit !== 'day') day = 1
  if (unit === 'year') month = 1

  const periods = []
  for (;;) {
    const name = String(year * 10_000 + month * 100 + day).slice(0, { year: 4, month: 6, day: 8 }[unit])
    const startMs = msOf(year, month, day)
    periods.push({ name, startMs })
    if (startMs >= endMs) return periods

    const staysInMonth = unit === 'day' && startMs + DAY_MS < msOf(year, month + 1, 1)
    const staysInYear = unit !== 'year' && month < 12
    if (staysInMonth) {
      day++
    } else if (staysInYear) {
      day = 1
      month++
    } else {
      day = 1
      month = 1
      year++
    }
  }
}
