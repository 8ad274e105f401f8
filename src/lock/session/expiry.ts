import { LinkedList, type Timer } from '../../platform/base/index.ts'
import { LeaseValidity, lockError, type Moment } from '../core/index.ts'
import { type LockWorld, momentOf } from '../world.ts'

/** The part that expires: a session, or one entry on an engine without sessions. */
export interface Expiring {
  /** The TTL that the engine currently grants. */
  readonly ttlMs: number
  /** The last failure of a renewal, which becomes the cause of `LOCK_LOST`. */
  readonly problem: unknown
}

/** Declares a session or an entry expired by the local clocks, no later than the engine does. It never becomes alive again. */
export class Expiry {
  readonly #subject: Expiring
  readonly #world: LockWorld
  readonly #validity: LeaseValidity
  readonly #listeners = new LinkedList<(reason: Error) => void>()
  #endReason: Error | undefined
  #deadline: Timer

  /** `sentAt`: send time of the request that started the TTL. */
  constructor(subject: Expiring, sentAt: Moment, world: LockWorld) {
    this.#subject = subject
    this.#world = world
    this.#validity = new LeaseValidity(subject.ttlMs, sentAt)
    this.#deadline = this.#schedule()
  }

  /** Checks the clocks on each call, so that a late timer does not extend the validity. */
  get alive(): boolean {
    this.#checkExpiry()
    return this.#endReason === undefined
  }

  /** The reason for the expiry; undefined while it is alive. */
  get end(): Error | undefined {
    return this.#endReason
  }

  /** Remaining validity without a further renewal, in ms. */
  remainingMs(): number {
    return this.alive ? this.#validity.leftMs(momentOf(this.#world)) : 0
  }

  /** Calls the listener once, at the end. Returns a function that removes it. */
  onEnd(listener: (reason: Error) => void): () => void {
    if (this.#endReason !== undefined) {
      listener(this.#endReason)
      return () => {}
    }
    const node = this.#listeners.add(listener)
    return () => this.#listeners.remove(node)
  }

  /** Records a confirmed renewal. */
  renewed(sentAt: Moment): void {
    // A reply after the deadline does not count: a waiter may already have seen the entries as expired.
    if (this.alive) this.#validity.renewed(sentAt)
  }

  /** Adopts a TTL that the engine granted to a request sent at or after `sentAt`. */
  granted(ttlMs: number, sentAt: Moment): void {
    this.#validity.granted(ttlMs, sentAt)
    this.#reschedule()
  }

  expire(why: string, cause: unknown): void {
    if (this.#endReason !== undefined) return
    this.#endReason = lockError('LOCK_LOST', `the lease of the lock has ended: ${why}`, { cause })
    this.cancel()
    for (let listener = this.#listeners.shift(); listener; listener = this.#listeners.shift())
      listener(this.#endReason)
  }

  /** Stops the timer, once nothing depends on the end. */
  cancel(): void {
    this.#deadline.cancel()
  }

  #schedule(): Timer {
    const leftMs = this.#validity.leftMs(momentOf(this.#world))
    return this.#world.timers.after(Math.max(0, Math.ceil(leftMs)), () => {
      this.#checkExpiry()
      if (this.#endReason === undefined) this.#reschedule()
    })
  }

  #reschedule(): void {
    this.cancel()
    this.#deadline = this.#schedule()
  }

  #checkExpiry(): void {
    // Read first: the getter of a session adopts a changed TTL.
    const { ttlMs } = this.#subject
    if (this.#validity.leftMs(momentOf(this.#world)) > 0) return
    this.expire(`no renewal was confirmed for ${ttlMs} ms`, this.#subject.problem)
  }
}
