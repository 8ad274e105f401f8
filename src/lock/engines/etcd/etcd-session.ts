import type { EtcdEngine } from '../../../platform/engines/etcd/index.ts'
import {
  type EntryEvent,
  lockError,
  type QueueEntry,
  type RecordStore,
  refusesTryLock,
} from '../../core/index.ts'
import type { Enqueued, EnqueueOptions, NotifyingSession, QueueView } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { SharedReads } from '../shared-reads.ts'
import { EtcdRecords } from './etcd-records.ts'
import { ReadLimit } from './read-limit.ts'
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
  tailRangeOf,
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
  /** The token of each entry whose enqueue was confirmed, by id. */
  readonly #own = new Map<string, bigint | undefined>()
  readonly #wholeQueues = new SharedReads((queue) => this.list(queue))
  /** Only for writers. Many readers or holders of permits can be granted at once, and must not learn that in turns. */
  readonly #reads = new ReadLimit()
  #ended: (reason: Error) => void = () => {}

  constructor(engine: EtcdEngine, lease: GrantedLease, tokenDomain: string) {
    this.#engine = engine
    this.records = new EtcdRecords(engine)
    this.#lease = lease.ID
    this.ttlMs = Number(lease.TTL) * 1_000
    this.#timeoutMs = Math.ceil(this.ttlMs / 3)
    this.tokenDomain = tokenDomain
  }

  async enqueue(
    queue: string,
    entry: QueueEntry,
    { isTry, isParked }: EnqueueOptions = {},
  ): Promise<Enqueued> {
    if (isTry) {
      const { entries } = await this.#readView(queue, entry, undefined)
      if (refusesTryLock(entries, entry)) return { entries, token: undefined }
    }

    // The entry takes its place at once, and reads its view later if other reads are in flight.
    const isLimited = entry.kind === 'exclusive' && !isTry
    const readsLater = isParked?.() || (isLimited && this.#reads.isReached(queue))
    const tail = readsLater ? undefined : tailRangeOf(queue, entry)
    const send = (): Promise<TransactionReply> =>
      this.#engine.call('kv/txn', enqueueRequest(queue, entry, this.#lease, tail))
    const { header, succeeded, responses } = await (isLimited && tail ? this.#reads.run(queue, send) : send())
    if (!succeeded) return await this.#find(queue, entry)

    const token = BigInt(header.revision)
    this.#own.set(entry.id, token)
    if (tail === undefined) return { entries: undefined, token }
    const view = viewIn(responses.at(-1)!.response_range!, header.revision, entry)
    return { ...(view ?? { entries: await this.#wholeQueues.read(queue) }), token }
  }

  viewOf(queue: string, entry: QueueEntry, signal: AbortSignal): Promise<QueueView> {
    const read = async (): Promise<QueueView> => {
      signal.throwIfAborted()
      return await this.#readView(queue, entry, this.#own.get(entry.id))
    }
    return entry.kind === 'exclusive' ? this.#reads.run(queue, read) : read()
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

  /** Without a token, it reads the view of an entry that would be added now. */
  async #readView(queue: string, entry: QueueEntry, token: bigint | undefined): Promise<QueueView> {
    const range = await this.#engine.call<Range>('kv/range', tailRangeOf(queue, entry, token))
    return viewIn(range, range.header!.revision, entry) ?? { entries: await this.#wholeQueues.read(queue) }
  }

  /** Reads the entry that an earlier attempt has added. */
  async #find(queue: string, { id }: QueueEntry): Promise<Enqueued> {
    const entries = await this.#wholeQueues.read(queue)
    const token = entries.find((entry) => entry.id === id)?.token
    this.#own.set(id, token)
    return { entries, token }
  }
}

/** The view of an entry in a range of `tailRangeOf`. Undefined if its status depends on the entries that the range has left out. */
function viewIn(tail: Range, revision: string, entry: QueueEntry): QueueView | undefined {
  const entries = entriesOf(tail, revision)
  const ahead = entries.filter(({ id }) => id !== entry.id)
  if (!tail.more) return { entries, entriesAhead: ahead.length }

  // Only the head of a semaphore refuses an entry, and its first waiter must watch all holders.
  const isDecided =
    entry.kind === 'permit'
      ? ahead.length > entry.permits! && ahead.every(({ permits }) => permits === entry.permits)
      : ahead.some(({ kind }) => entry.kind === 'exclusive' || kind === 'exclusive')
  return isDecided ? { entries, entriesAhead: Number(tail.count) - 1 } : undefined
}
