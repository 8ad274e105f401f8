import type { Algorithm, Shard } from './algorithms.ts'

/** The keys of one shard, in a form that a database can test. */
export type KeySet =
  /** `buckets` says for each bucket whether the shard has it. With `isUntyped`, `untypedKey` comes before the hash. */
  | { readonly type: 'hash'; readonly buckets: readonly boolean[]; readonly isUntyped: boolean }
  /** The bounds are decimal integers, and undefined is unbounded. */
  | { readonly type: 'range'; readonly from: string | undefined; readonly below: string | undefined }

/** Undefined for the application's function, and for periods, which move only together with their tables. */
export function keySetOf({ spec, shards, byBucket }: Algorithm, shard: Shard): KeySet | undefined {
  if (byBucket)
    return {
      type: 'hash',
      buckets: byBucket.map((each) => each === shard),
      isUntyped: spec.type === 'source',
    }
  if (spec.type !== 'range') return undefined

  const index = shards.indexOf(shard)
  return { type: 'range', from: spec.ranges[index - 1]?.below, below: spec.ranges[index]!.below }
}
