import { statusOf } from '../../../../src/lock/core/index.ts'
import type { Host, ModelNode } from '../../../simulator/index.ts'
import { type LockMessage, type LockRecord, type LockTypes, TTL_MS, type Waiter } from './lock-types.ts'

/** A lock engine: it stores the queue of one lock, numbers its entries, and expires sessions. */
export class LockService implements ModelNode<LockTypes> {
  readonly #host: Host<LockTypes>
  #record: LockRecord
  #writes = 0
  /** Expiry time by entry id. A restart gives every session a whole TTL. */
  readonly #expiresMs = new Map<string, number>()

  constructor(host: Host<LockTypes>, record: LockRecord) {
    this.#host = host
    this.#record = record
    for (const { id } of record.queue) this.#renew(id)
  }

  tick(): void {
    for (const [id, expiresMs] of this.#expiresMs) if (this.#host.monotonicMs >= expiresMs) this.#remove(id)
  }

  receive(from: number, { type, id }: LockMessage): void {
    const waiter = this.#record.queue.find((entry) => entry.id === id)
    if (type === 'Acquire') this.#enqueue(from, id)
    else if (waiter === undefined) {
      if (type === 'KeepAlive') this.#reply(from, { type: 'Expired', id })
    } else if (type === 'Release') this.#remove(id)
    else {
      this.#renew(id)
      this.#reply(from, { type: 'Renewed', id, token: waiter === this.#holder ? waiter.token : undefined })
    }
  }

  written(): void {}

  request(request: number): void {
    this.#host.answer(request, 'not-executed')
  }

  get #holder(): Waiter | undefined {
    const { queue } = this.#record
    return queue.find(({ id }) => statusOf(queue, id).state === 'held')
  }

  #enqueue(node: number, id: string): void {
    const lastToken = this.#record.lastToken + 1n
    const waiter: Waiter = { id, kind: 'exclusive', node, token: { domain: 'lab', value: lastToken } }
    this.#renew(id)
    this.#store({ ...this.#record, lastToken, queue: [...this.#record.queue, waiter] })
  }

  #remove(id: string): void {
    this.#expiresMs.delete(id)
    this.#store({ ...this.#record, queue: this.#record.queue.filter((entry) => entry.id !== id) })
  }

  /** Persists a change of the queue, and notifies the holder if it is a new one. */
  #store(record: LockRecord): void {
    const before = this.#holder
    this.#record = record
    this.#host.persist(++this.#writes, record)
    const holder = this.#holder
    if (holder && holder !== before)
      this.#reply(holder.node, { type: 'Granted', id: holder.id, token: holder.token })
  }

  #renew(id: string): void {
    this.#expiresMs.set(id, this.#host.monotonicMs + TTL_MS)
  }

  #reply(to: number, message: LockMessage): void {
    this.#host.sendAfter(this.#writes, to, message)
  }
}
