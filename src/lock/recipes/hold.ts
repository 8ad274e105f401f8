import { AsyncContext } from '../../platform/async-context/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import { type FencingToken, lockError, type QueueEntry } from '../core/index.ts'
import type { FencedLease } from '../lease.ts'
import type { Expiry } from '../session/expiry.ts'
import type { KeepAliveSession } from '../session/keep-alive-session.ts'
import { CancellationToken } from './cancellation-token.ts'

/** A queue entry that has been granted. */
export interface GrantedEntry {
  readonly session: KeepAliveSession
  readonly queue: string
  readonly entry: QueueEntry
  readonly token: bigint | undefined
  readonly expiry: Expiry
}

/** A granted entry and its leases: one, or several of the same owner if the lock is re-entrant. */
export class Hold {
  readonly expiry: Expiry
  readonly token: FencingToken | undefined
  readonly #held: GrantedEntry
  readonly #leases = new Set<HeldLease>()
  readonly #unsubscribe: () => void
  readonly #releaseListeners: (() => void)[] = []
  #dequeueing: Promise<void> | undefined

  /** The entry must not have expired. */
  constructor(held: GrantedEntry) {
    const { session, token, expiry } = held
    const domain = session.engine.tokenDomain
    this.expiry = expiry
    this.token = token === undefined || domain === undefined ? undefined : { domain, value: token }
    this.#held = held
    this.#unsubscribe = expiry.onEnd((reason) => {
      for (const lease of [...this.#leases]) lease.end(reason)
      // The entry may have expired only by this client's clock, and still be alive in the engine.
      void this.#dequeue()
    })
  }

  /** True while further leases can be added. */
  get alive(): boolean {
    return this.#dequeueing === undefined && this.expiry.alive
  }

  /** Calls the listener when the removal of the entry starts. */
  onReleased(listener: () => void): void {
    this.#releaseListeners.push(listener)
  }

  lease(name: string): FencedLease {
    const lease = new HeldLease(name, this)
    this.#leases.add(lease)
    if (this.expiry.end !== undefined) lease.end(this.expiry.end)
    return lease
  }

  /** Removes the entry when the last lease is released. */
  release(lease: HeldLease): Promise<void> {
    this.#leases.delete(lease)
    return this.#leases.size === 0 ? this.#dequeue() : Promise.resolve()
  }

  /** Closes all leases. */
  async close(): Promise<void> {
    await Promise.all([...this.#leases].map((lease) => lease.close()))
  }

  #dequeue(): Promise<void> {
    if (this.#dequeueing === undefined) {
      this.#unsubscribe()
      this.#dequeueing = this.#held.session.dequeue(this.#held.queue, this.#held.entry)
      for (const listener of this.#releaseListeners) listener()
    }
    return this.#dequeueing
  }
}

/** Exposed as a plain `Lease` if it has no token. */
class HeldLease implements FencedLease {
  readonly name: string
  readonly token!: FencingToken
  readonly #hold: Hold
  readonly #cancellation = new CancellationToken()
  /** The holder's async context. A request for another lock may be the one that finds the session lost. */
  readonly #context = AsyncContext.current()
  #closing: Promise<void> | undefined

  constructor(name: string, hold: Hold) {
    this.name = name
    if (hold.token !== undefined) this.token = hold.token
    this.#hold = hold
  }

  get signal(): AbortSignal {
    return this.#cancellation.signal
  }

  isHeld(): boolean {
    return !this.#cancellation.isCancelled && this.#hold.alive
  }

  remainingMs(): number {
    return this.isHeld() ? this.#hold.expiry.remainingMs() : 0
  }

  /** Reports that the lock was lost. */
  end(reason: Error): void {
    this.#context.run(() => {
      if (!this.#cancellation.isCancelled) log('lock.lost', { lock: this.name, error: reason })
      this.#cancellation.cancel(() => reason)
    })
  }

  close(): Promise<void> {
    if (this.#closing === undefined) {
      this.#cancellation.cancel(() => lockError('LOCK_RELEASED', `the lease of ${this.name} was closed`))
      this.#closing = this.#hold.release(this)
    }
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
