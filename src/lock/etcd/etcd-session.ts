import type { EtcdEngine } from '../../engines/index.ts'
import { type Departure, lockError, type Place, type Records } from '../core/index.ts'
import { firstOf } from '../first-of.ts'
import type { Entry, LockSession } from '../lock-session.ts'
import { EtcdRecords } from './etcd-records.ts'
import {
  base64,
  enterRequest,
  type KeptPlace,
  leaveRequest,
  passRequest,
  placesOf,
  type Range,
  rangeOf,
  type TransactionReply,
} from './requests.ts'

/** A lease as etcd grants it, in seconds. */
export interface GrantedLease {
  readonly ID: string
  readonly TTL: string
}

/** Places are keys that go with one lease; the revision that made a key never comes again, so that is its token. */
export class EtcdLockSession implements LockSession {
  readonly ttlMs: number
  readonly tokenDomain: string
  readonly records: Records
  readonly #engine: EtcdEngine
  readonly #lease: string
  readonly #timeoutMs: number
  /** Ids of the places that the server is known to have. */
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

  async enter(queue: string, place: Place): Promise<Entry> {
    const request = enterRequest(queue, place, this.#lease)
    const { header, responses } = await this.#engine.call<TransactionReply>('kv/txn', request)
    const places = placesOf(responses.at(-1)!.response_range!, header.revision)
    this.#own.add(place.id)
    return { places, token: places.find(({ id }) => id === place.id)?.token }
  }

  async look(queue: string): Promise<readonly KeptPlace[]> {
    const range = await this.#engine.call<Range>('kv/range', rangeOf(queue))
    return placesOf(range, range.header!.revision)
  }

  async departed(
    _queue: string,
    places: readonly Place[],
    how: Departure,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(places as readonly KeptPlace[], signal, async ({ key, passed, listedAt }, wake) => {
      if (passed && how === 'passed') wake()
      return this.#engine.watch({ key: base64(key) }, listedAt + 1n, wake)
    })
  }

  async pass(queue: string, place: Place): Promise<void> {
    await this.#engine.call('kv/txn', passRequest(queue, place, this.#lease))
  }

  async leave(queue: string, place: Place): Promise<void> {
    const request = leaveRequest(queue, place, this.#lease, this.#own.has(place.id))
    try {
      await this.#engine.call('kv/txn', request)
    } catch (error) {
      // Nothing can be made or kept in a lease that is over.
      if (!String(error).includes('lease not found')) throw error
    }
    this.#own.delete(place.id)
  }

  async renew(): Promise<void> {
    const request = { ID: this.#lease }
    const options = { timeoutMs: this.#timeoutMs }
    const { result } = await this.#engine.call<{ result: Partial<GrantedLease> }>(
      'lease/keepalive',
      request,
      options,
    )
    if (Number(result.TTL ?? 0) > 0) return
    const reason = lockError('LOCK_LOST', `${this.#engine.url}: the lease ${this.#lease} is over`)
    this.#ended(reason)
    throw reason
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  /** Its keys go with the lease; if the server does not hear of it, they go when its time is over. */
  async close(): Promise<void> {
    await Promise.allSettled([this.#engine.call('lease/revoke', { ID: this.#lease })])
  }
}
