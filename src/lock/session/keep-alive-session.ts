import { abortable, BackgroundTask, LinkedList, sleep, type Timer } from '../../base/index.ts'
import { TaskLog } from '../../telemetry/index.ts'
import { LeaseValidity, lockError, type Moment, type QueueEntry } from '../core/index.ts'
import { type LockWorld, momentOf, taskWorldOf } from '../world.ts'
import type { LockSession } from './lock-session.ts'

/** Renewals per TTL, and the least number of attempts per TTL after a failure. */
const RENEWALS_PER_TTL = 3
const RETRIES_PER_TTL = 12
/**
 * Time for which a dequeue or `markGranted` is retried, in TTLs. An engine that is unreachable for one TTL expires the
 * entries itself.
 */
const RETRY_WINDOW_TTLS = 3

/**
 * Renews a session, and declares it expired by the local clocks no later than the engine does. An expired session never
 * becomes alive again.
 */
export class KeepAliveSession {
  readonly engine: LockSession
  readonly #world: LockWorld
  readonly #validity: LeaseValidity
  readonly #listeners = new LinkedList<(reason: Error) => void>()
  #endReason: Error | undefined
  readonly #renewal: BackgroundTask
  #deadline: Timer
  #lastFailure: unknown
  /** The TTL that the validity and the timers currently use. */
  #ttlMs: number
  /** Time of the last connection change. A request that is granted a new TTL cannot have been sent before it. */
  #movedAt: Moment

  /** `sentAt`: send time of the request that confirmed the session. */
  constructor(engine: LockSession, sentAt: Moment, world: LockWorld) {
    this.engine = engine
    this.#world = world
    this.#ttlMs = engine.ttlMs
    this.#movedAt = sentAt
    this.#validity = new LeaseValidity(engine.ttlMs, sentAt)
    this.#renewal = new BackgroundTask(taskWorldOf(world), {
      run: (signal) => this.#renew(signal),
      // A reply counts for as long as the session is valid. The engine's own, shorter timeout replaces a silent connection.
      get timeoutMs() {
        return engine.ttlMs
      },
      get backoffMs() {
        return engine.ttlMs / RETRIES_PER_TTL
      },
      get backoffMsMax() {
        return this.backoffMs
      },
      reporter: new TaskLog('renewal of a lock session'),
    })
    engine.onEnd((reason) => this.#expire('the engine ended it', reason))
    engine.onMove?.(() => {
      this.#followTtlChange()
      this.#movedAt = momentOf(world)
    })
    this.#deadline = this.#scheduleExpiry()
    this.#renewal.schedule(engine.ttlMs / RENEWALS_PER_TTL)
  }

  /** Checks the clocks on each call, so that a late timer does not extend the session. */
  get alive(): boolean {
    this.#checkExpiry()
    return this.#endReason === undefined
  }

  /** Remaining validity without a further renewal, in ms. */
  remainingMs(): number {
    return this.alive ? this.#validity.leftMs(momentOf(this.#world)) : 0
  }

  /** The reason for the expiry; undefined while the session is alive. */
  get end(): Error | undefined {
    return this.#endReason
  }

  /** Calls the listener once, when the session ends. Returns a function that removes it. */
  onEnd(listener: (reason: Error) => void): () => void {
    if (this.#endReason !== undefined) {
      listener(this.#endReason)
      return () => {}
    }
    const node = this.#listeners.add(listener)
    return () => this.#listeners.remove(node)
  }

  /**
   * Removes an entry. Resolves once the engine has confirmed the removal, or must have expired the entry. Never
   * rejects, because the caller could do nothing about it.
   */
  dequeue(queue: string, entry: QueueEntry): Promise<void> {
    return this.#retry(() => this.engine.dequeue(queue, entry))
  }

  /** Notifies the waiter behind this entry that it was granted. Never rejects. */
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

  async #renew(signal: AbortSignal): Promise<number> {
    const sentAt = momentOf(this.#world)
    // A late renewal only keeps entries in the engine that the end of the session is removing.
    await abortable(this.engine.renew(), signal)
    // A reply after the deadline does not count: a waiter may already have seen the entries as expired.
    if (this.alive) this.#validity.renewed(sentAt)
    return this.#ttlMs / RENEWALS_PER_TTL
  }

  /** Adopts a changed TTL: the servers of one engine may grant different ones. */
  #followTtlChange(): void {
    const { ttlMs } = this.engine
    if (ttlMs === this.#ttlMs || this.#endReason !== undefined) return
    this.#ttlMs = ttlMs
    this.#validity.granted(ttlMs, this.#movedAt)
    this.#rescheduleExpiry()
    this.#renewal.wake()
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
    this.#expire(
      `no renewal was confirmed for ${this.engine.ttlMs} ms`,
      this.#renewal.problem ?? this.#lastFailure,
    )
  }

  #expire(why: string, cause: unknown): void {
    if (this.#endReason !== undefined) return
    this.#endReason = lockError('LOCK_LOST', `the session that held the lock has ended: ${why}`, { cause })
    void this.#renewal.stop(this.#endReason)
    this.#deadline.cancel()
    for (let listener = this.#listeners.shift(); listener; listener = this.#listeners.shift())
      listener(this.#endReason)
  }
}
