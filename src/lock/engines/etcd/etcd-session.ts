import type { EtcdEngine } from '../../../platform/engines/etcd/index.ts'
import {
  type EntryEvent,
  lockError,
  type QueueEntry,
  type RecordStore,
  refusesTryLock,
} from '../../core/index.ts'
import type { Enqueued, EnqueueOptions, NotifyingSession } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { EtcdRecords } from './etcd-records.ts'
import {
  base64,
  dequeueRequest,
  enqueueRequest,
  entriesOf,
  markGrantedRequest,
  type Range,
  rangeOf,
  type StoredEntry,
  type TransactionReply,
} from './requests.ts'

/** Reply of `lease/grant`; the TTL is in seconds. */
export interface GrantedLease {
  readonly ID: string
  readonly TTL: string
}

/**
 * A session is an etcd lease, and an entry is a key attached to it. The key's `create_revision` is the fencing token.
 */
export class EtcdLockSession implements NotifyingSession {
  readonly ttlMs: number
  readonly tokenDomain: string
  readonly records: RecordStore
  readonly #engine: EtcdEngine
  readonly #lease: string
  readonly #timeoutMs: number
  /** Ids of the entries whose enqueue was confirmed. */
  readonly #own = new Set<string>()
  #ended: (reason: Error) => void = () => {}

  constructor(engine: EtcdEngine, lease: GrantedLease, tokenDomain: string) {
    this.#engine = engine
    this.records = new EtcdRecords(engine)
    this.#lease = lease.ID
    this.ttlMs = Number(lease.TTL) * 1_000
    this.#timeoutMs = Math.ceil(this.ttlMs / 3)
    this.tokenDomain = tokenDomain
  }

  async enqueue(queue: string, entry: QueueEntry, { isTry }: EnqueueOptions = {}): Promise<Enqueued> {
    if (isTry) {
      const entries = await this.list(queue)
      if (refusesTryLock(entries, entry)) return { entries, token: undefined }
    }

    const request = enqueueRequest(queue, entry, this.#lease)
    const { header, responses } = await this.#engine.call<TransactionReply>('kv/txn', request)
    const entries = entriesOf(responses.at(-1)!.response_range!, header.revision)
    this.#own.add(entry.id)
    return { entries, token: entries.find(({ id }) => id === entry.id)?.token }
  }

  async list(queue: string): Promise<readonly StoredEntry[]> {
    const range = await this.#engine.call<Range>('kv/range', rangeOf(queue))
    return entriesOf(range, range.header!.revision)
  }

  async waitFor(
    _queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(entries as readonly StoredEntry[], signal, async ({ key, passed, listedAt }, wake) => {
      if (passed && event === 'granted') wake()
      return this.#engine.watch({ key: base64(key) }, listedAt + 1n, wake)
    })
  }

  async markGranted(queue: string, entry: QueueEntry): Promise<void> {
    await this.#engine.call('kv/txn', markGrantedRequest(queue, entry, this.#lease))
  }

  async dequeue(queue: string, entry: QueueEntry): Promise<void> {
    const request = dequeueRequest(queue, entry, this.#lease, this.#own.has(entry.id))
    try {
      await this.#engine.call('kv/txn', request)
    } catch (error) {
      // An expired lease has no keys left and accepts no new ones.
      if (!String(error).includes('lease not found')) throw error
    }
    this.#own.delete(entry.id)
  }

  async renew(): Promise<void> {
    const request = { ID: this.#lease }
    const options = { timeoutMs: this.#timeoutMs, isRenewal: true }
    const { result } = await this.#engine.call<{ result: Partial<GrantedLease> }>(
      'lease/keepalive',
      request,
      options,
    )
    if (Number(result.TTL ?? 0) > 0) return
    const reason = lockError('LOCK_LOST', `${this.#engine.url}: the lease ${this.#lease} has expired`)
    this.#ended(reason)
    throw reason
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  /** Revoking deletes the lease's keys. If the request is lost, they expire with the lease. */
  async close(): Promise<void> {
    await Promise.allSettled([this.#engine.call('lease/revoke', { ID: this.#lease })])
  }
}
