import { type FencingToken, lockError, type Place } from './core/index.ts'
import { Ending } from './ending.ts'
import type { KeptSession } from './kept-session.ts'
import type { FencedLease } from './lease.ts'

/** A place in a queue that has what it asked for. */
export interface HeldPlace {
  readonly session: KeptSession
  readonly queue: string
  readonly place: Place
  readonly token: bigint | undefined
}

/** What stands on one place: a lease, or several of the same holder where the lock is re-entrant. */
export class Hold {
  readonly session: KeptSession
  readonly token: FencingToken | undefined
  readonly #held: HeldPlace
  readonly #leases = new Set<HeldLease>()
  readonly #unsubscribe: () => void
  readonly #leftListeners: (() => void)[] = []
  #leaving: Promise<void> | undefined

  /** The session must be alive. */
  constructor(held: HeldPlace) {
    const { session, token } = held
    const domain = session.engine.tokenDomain
    this.session = session
    this.token = token === undefined || domain === undefined ? undefined : { domain, value: token }
    this.#held = held
    this.#unsubscribe = session.onEnd((reason) => {
      for (const lease of [...this.#leases]) lease.end(reason)
      // The engine may go on with a session that only this side has given up.
      void this.#leave()
    })
  }

  /** Whether another lease can stand on it. */
  get alive(): boolean {
    return this.#leaving === undefined && this.session.alive
  }

  /** Calls the listener when the place is given up. */
  onLeft(listener: () => void): void {
    this.#leftListeners.push(listener)
  }

  lease(name: string): FencedLease {
    const lease = new HeldLease(name, this)
    this.#leases.add(lease)
    if (this.session.end !== undefined) lease.end(this.session.end)
    return lease
  }

  /** The place is given up with the last lease. */
  async release(lease: HeldLease): Promise<void> {
    this.#leases.delete(lease)
    if (this.#leases.size === 0) await this.#leave()
  }

  /** All of it, for the end of everything. */
  async close(): Promise<void> {
    await Promise.all([...this.#leases].map((lease) => lease.close()))
  }

  #leave(): Promise<void> {
    if (this.#leaving === undefined) {
      this.#unsubscribe()
      this.#leaving = this.session.leave(this.#held.queue, this.#held.place)
      for (const listener of this.#leftListeners) listener()
    }
    return this.#leaving
  }
}

/** Where there is no token, its type is `Lease`. */
class HeldLease implements FencedLease {
  readonly name: string
  readonly token!: FencingToken
  readonly #hold: Hold
  readonly #end = new Ending()
  #closing: Promise<void> | undefined

  constructor(name: string, hold: Hold) {
    this.name = name
    if (hold.token !== undefined) this.token = hold.token
    this.#hold = hold
  }

  get signal(): AbortSignal {
    return this.#end.signal
  }

  isHeld(): boolean {
    return !this.#end.hasCome && this.#hold.alive
  }

  remainingMs(): number {
    return this.isHeld() ? this.#hold.session.remainingMs() : 0
  }

  /** The lock is lost. */
  end(reason: Error): void {
    this.#end.come(() => reason)
  }

  close(): Promise<void> {
    if (this.#closing === undefined) {
      this.#end.come(() => lockError('LOCK_RELEASED', `the lease of ${this.name} was closed`))
      this.#closing = this.#hold.release(this)
    }
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
