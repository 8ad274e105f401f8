import { createHash } from 'node:crypto'
import { warn } from '../../platform/telemetry/index.ts'
import {
  type Admission,
  growingLru,
  KeyedLimiter,
  type Lru,
  PermitBatch,
  type ResolvedSharedTokenBucket,
  refusal,
  TokenBucketLimiter,
} from '../core/index.ts'
import type { LimitStore, PermitSource } from './limit-store.ts'

/** Retry-after of a call that is rejected because the store is down, in ms. */
const STORE_DOWN_RETRY_MS = 1_000

/** The state of one bucket in this process. */
interface Bucket {
  readonly name: string
  readonly key: string
  readonly batch: PermitBatch
  /** Calls that wait for the store, oldest first. */
  waiters: { readonly permits: number; readonly resolve: (admission: Admission) => void }[]
  isFetching: boolean
}

/**
 * A token bucket that all processes share. Most decisions are made at once, from a batch of permits or from the knowledge
 * that the bucket is exhausted. Otherwise the call waits for the store, with at most one request per bucket in flight.
 */
export class SharedLimiter {
  readonly #limit: ResolvedSharedTokenBucket
  readonly #source: PermitSource | undefined
  /** The store has the state of every key, so an evicted one loses only its batch. */
  readonly #buckets: Lru<Bucket>
  /** Applies while the store is down, if the policy is a rate. */
  readonly #local: KeyedLimiter | undefined

  /** Only a rule that an engine supplies, or that changes after the start, can lack a store. It follows its `whenStoreDown`. */
  constructor(limit: ResolvedSharedTokenBucket, source: LimitStore | undefined) {
    this.#limit = limit
    this.#buckets = growingLru(limit.keysMax ?? 1)
    // `limitStoreOption` admits no other implementation.
    this.#source = source as PermitSource | undefined
    const policy = limit.shared.whenStoreDown
    if (typeof policy === 'object')
      this.#local = new KeyedLimiter(
        () => new TokenBucketLimiter(policy.perSecond, policy.burst),
        limit.keysMax ?? 1,
      )
    if (source === undefined)
      warn(
        `The shared limit ${limit.shared.name} has no store and follows its whenStoreDown. Pass connect({ limits: URL }), or the option limitStore.`,
        { type: 'FenbuLimitStore' },
      )
  }

  get keys(): number {
    return this.#buckets.size
  }

  /** Names the limit in the rejection of a call with this key. */
  describe(key: string): string {
    const bucket = this.#buckets.peek(this.#limit.keysMax === undefined ? '' : key)
    const isDown = this.#source?.isDown(bucket?.name ?? this.#limit.shared.name) ?? true
    return `shared limit ${this.#limit.shared.name}${isDown ? ', whose store is down,' : ''}`
  }

  /** Decides at once, or returns a promise that never rejects. The key is ignored unless the limit is per key. */
  take(nowMs: number, given: string, permits = 1): Admission | Promise<Admission> {
    const [source, key] = [this.#source, this.#limit.keysMax === undefined ? '' : given]
    if (permits > this.#limit.burst) return Number.NEGATIVE_INFINITY
    if (source === undefined) return this.#withoutStore(nowMs, key, permits)
    const [bucket, atMs] = [this.#bucketOf(key), source.now()]
    bucket.batch.onCall(atMs, permits)
    if (bucket.waiters.length === 0 && bucket.batch.take(atMs, permits)) {
      if (!source.isDown(bucket.name)) this.#fetch(source, bucket, 0)
      return 0
    }
    if (source.isDown(bucket.name)) return this.#withoutStore(atMs, key, permits)
    const exhaustedMs = bucket.batch.exhaustedMs(atMs)
    if (exhaustedMs > 0) return refusal(exhaustedMs)
    return new Promise((resolve) => {
      bucket.waiters.push({ permits, resolve })
      this.#fetch(source, bucket, permits)
    })
  }

  #withoutStore(nowMs: number, key: string, permits: number): Admission {
    if (this.#local) return this.#local.take(nowMs, key, permits)
    return this.#limit.shared.whenStoreDown === 'allow' ? 0 : refusal(STORE_DOWN_RETRY_MS)
  }

  #bucketOf(key: string): Bucket {
    const { keysMax, shared, perSecond, burst } = this.#limit
    const known = this.#buckets.get(key)
    if (known !== undefined) return known

    // Keys come from callers: a digest bounds their length and keeps them out of the store.
    const digest = (): string => createHash('sha256').update(key).digest('base64url').slice(0, 22)
    const name = keysMax === undefined ? shared.name : `${shared.name}@${digest()}`
    const bucket = { name, key, batch: new PermitBatch(perSecond, burst), waiters: [], isFetching: false }
    this.#buckets.set(key, bucket)
    return bucket
  }

  /** Asks the store, unless a request is in flight or the batch is large enough. */
  #fetch(source: PermitSource, bucket: Bucket, waiting: number): void {
    if (bucket.isFetching) return
    const nowMs = source.now()
    const wanted = bucket.batch.wanted(nowMs, waiting)
    if (wanted === 0) return
    // A part of a call's permits would be of no use to it.
    const least = Math.max(1, (bucket.waiters[0]?.permits ?? 1) - bucket.batch.held(nowMs))
    const { perSecond, burst } = this.#limit
    bucket.isFetching = true
    void source.take({ bucket: bucket.name, perSecond, burst, wanted, least }).then((grant) => {
      const [atMs, waiters] = [source.now(), bucket.waiters]
      bucket.isFetching = false
      bucket.waiters = []
      if (grant !== undefined) bucket.batch.onGrant(atMs, wanted, grant)
      for (const waiter of waiters) {
        const { permits, resolve } = waiter
        if (bucket.batch.take(atMs, permits)) resolve(0)
        else if (grant === undefined) resolve(this.#withoutStore(atMs, bucket.key, permits))
        else if (grant.permits === wanted) bucket.waiters.push(waiter)
        else
          resolve(
            refusal(Math.max(bucket.batch.exhaustedMs(atMs), ((permits - grant.left) / perSecond) * 1_000)),
          )
      }
      const stillWaiting = bucket.waiters.reduce((sum, { permits }) => sum + permits, 0)
      if (stillWaiting > 0) this.#fetch(source, bucket, stillWaiting)
    })
  }
}
