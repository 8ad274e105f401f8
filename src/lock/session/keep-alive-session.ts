import { sleep, type Timer } from '../../base/index.ts'
import { LeaseValidity, lockError, type Moment, type QueueEntry } from '../core/index.ts'
import { type LockWorld, momentOf } from '../world.ts'
import type { LockSession } from './lock-session.ts'

/** Renewals within the life of a session, and how soon what failed is tried again. */
const RENEWALS_PER_TTL = 3
const RETRIES_PER_TTL = 12
/** How long the engine is told what it must hear, in lives of the session: after one it has dropped the places. */
const RETRY_WINDOW_TTLS = 3

/**
 * Keeps a session with an engine alive, and knows by this side's own clocks when it may be over: not later than the
 * engine gives away what the session holds. What is over once stays over.
 */
export class KeepAliveSession {
  readonly engine: LockSession
  readonly #world: LockWorld
  readonly #validity: LeaseValidity
  readonly #listeners = new Set<(reason: Error) => void>()
  #endReason: Error | undefined
  #renewal: Timer
  #deadline: Timer
  #lastFailure: unknown
  /** What the term and the timers go by. */
  #ttlMs: number
  /** No server was asked for the session before this that has yet to say for how long it holds it. */
  #movedAt: Moment

  /** `sentAt`: when the session was asked for. */
  constructor(engine: LockSession, sentAt: Moment, world: LockWorld) {
    this.engine = engine
    this.#world = world
    this.#ttlMs = engine.ttlMs
    this.#movedAt = sentAt
    this.#validity = new LeaseValidity(engine.ttlMs, sentAt)
    engine.onEnd((reason) => this.#expire('the engine says that the session is over', reason))
    engine.onMove?.(() => {
      this.#followTtlChange()
      this.#movedAt = momentOf(world)
    })
    this.#deadline = this.#scheduleExpiry()
    this.#renewal = this.#renewAfter(engine.ttlMs / RENEWALS_PER_TTL)
  }

  /** Judged now, by the clocks: a timer that is late does not prolong it. */
  get alive(): boolean {
    this.#checkExpiry()
    return this.#endReason === undefined
  }

  /** How long it lasts if nothing more is heard, ms. */
  remainingMs(): number {
    return this.alive ? this.#validity.leftMs(momentOf(this.#world)) : 0
  }

  /** Why it is over. */
  get end(): Error | undefined {
    return this.#endReason
  }

  /** Calls the listener once, at the end; returns what unsubscribes it. */
  onEnd(listener: (reason: Error) => void): () => void {
    if (this.#endReason !== undefined) listener(this.#endReason)
    else this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Gives a place up. Resolves once the engine has confirmed it, or must have dropped the place by itself. Never
   * rejects: there is nothing that its caller could do.
   */
  async dequeue(queue: string, entry: QueueEntry): Promise<void> {
    await this.#retry(() => this.engine.dequeue(queue, entry))
  }

  /** Tells whoever waits for this place that it has what it waited for. Never rejects. */
  async markGranted(queue: string, entry: QueueEntry): Promise<void> {
    await this.#retry(() => this.engine.markGranted(queue, entry))
  }

  async #retry(action: () => Promise<void>): Promise<void> {
    const { clock } = this.#world
    const giveUpMs = clock.monotonicMs() + RETRY_WINDOW_TTLS * this.engine.ttlMs
    while (clock.monotonicMs() < giveUpMs) {
      try {
        await action()
        return
      } catch (error) {
        this.#lastFailure = error
        await sleep(this.#world.timers, this.engine.ttlMs / RETRIES_PER_TTL)
      }
    }
  }

  async close(): Promise<void> {
    this.#expire('it was closed', undefined)
    await this.engine.close()
  }

  #renewAfter(delayMs: number): Timer {
    return this.#world.timers.after(delayMs, () => void this.#renew())
  }

  async #renew(): Promise<void> {
    const sentAt = momentOf(this.#world)
    let perTtl = RENEWALS_PER_TTL
    try {
      await this.engine.renew()
      // Past the deadline a waiter may have seen the places as ended, before the engine had written this renewal.
      if (this.alive) this.#validity.renewed(sentAt)
    } catch (error) {
      this.#lastFailure = error
      perTtl = RETRIES_PER_TTL
    }
    if (this.alive) this.#renewNext(this.#ttlMs / perTtl)
  }

  #renewNext(delayMs: number): void {
    this.#renewal.cancel()
    this.#renewal = this.#renewAfter(delayMs)
  }

  /** Servers of one engine may grant different times. */
  #followTtlChange(): void {
    const { ttlMs } = this.engine
    if (ttlMs === this.#ttlMs || this.#endReason !== undefined) return
    this.#ttlMs = ttlMs
    this.#validity.granted(ttlMs, this.#movedAt)
    this.#rescheduleExpiry()
    this.#renewNext(0)
  }

  #scheduleExpiry(): Timer {
    const leftMs = this.#validity.leftMs(momentOf(this.#world))
    return this.#world.timers.after(Math.max(0, leftMs), () => {
      this.#checkExpiry()
      if (this.#endReason === undefined) this.#rescheduleExpiry()
    })
  }

  #rescheduleExpiry(): void {
    this.#deadline.cancel()
    this.#deadline = this.#scheduleExpiry()
  }

  #checkExpiry(): void {
    this.#followTtlChange()
    if (this.#validity.leftMs(momentOf(this.#world)) > 0) return
    this.#expire(`the engine confirmed nothing for ${this.engine.ttlMs} ms`, this.#lastFailure)
  }

  #expire(why: string, cause: unknown): void {
    if (this.#endReason !== undefined) return
    this.#endReason = lockError('LOCK_LOST', `the session that held the lock is over: ${why}`, { cause })
    this.#renewal.cancel()
    this.#deadline.cancel()
    const listeners = [...this.#listeners]
    this.#listeners.clear()
    for (const listener of listeners) listener(this.#endReason)
  }
}
