import { setMaxListeners } from 'node:events'
import { abortable, abortableWait, BackgroundTask, sleep } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import type { Moment, QueueEntry } from '../core/index.ts'
import { type LockWorld, momentOf, taskWorldOf } from '../world.ts'
import { EntryRenewals } from './entry-renewals.ts'
import { Expiry } from './expiry.ts'
import { LocalWaiters } from './local-waiters.ts'
import type { Enqueued, LockSession } from './lock-session.ts'
import { PendingRemovals } from './pending-removals.ts'

/** Renewals per TTL, and the least number of attempts per TTL after a failure. */
const RENEWALS_PER_TTL = 3
const RETRIES_PER_TTL = 12
/**
 * Time for which a dequeue or `markGranted` is retried while its caller may wait, in TTLs. `PendingRemovals` then
 * takes over a dequeue. An entry that is renewed individually expires after one TTL instead.
 */
const RETRY_WINDOW_TTLS = 3

/** Renews a session and its entries. An expired session never becomes alive again. */
export class KeepAliveSession {
  readonly engine: LockSession
  readonly expiry: Expiry
  /** Empty if the engine reads the queues on behalf of its waiters. */
  readonly waiters: LocalWaiters = new LocalWaiters()
  readonly #world: LockWorld
  readonly #onAnswer: () => void
  readonly #renewal: BackgroundTask
  /** Undefined if the entries expire with the session. */
  readonly #entries: EntryRenewals | undefined
  /** Undefined if the entries expire by themselves. It runs until `close`, since the engine's session may outlive `expiry`. */
  readonly #removals: PendingRemovals | undefined
  readonly #closed = new AbortController()
  /** The TTL that the validity and the timers currently use. */
  #ttlMs: number
  /** Time of the last connection change. A request that is granted a new TTL cannot have been sent before it. */
  #movedAt: Moment

  /** `sentAt`: send time of the request that confirmed the session. `onAnswer` follows each change of an entry. */
  constructor(engine: LockSession, sentAt: Moment, world: LockWorld, onAnswer: () => void = () => {}) {
    this.#onAnswer = onAnswer
    this.engine = engine
    this.#world = world
    this.#ttlMs = engine.ttlMs
    this.#movedAt = sentAt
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
    const session = this
    const subject = {
      get ttlMs() {
        return session.#followTtlChange()
      },
      get problem() {
        return session.#renewal.problem
      },
    }
    this.expiry = new Expiry(subject, sentAt, world)
    this.expiry.onEnd((reason) => void this.#renewal.stop(reason))
    const renewEntries = engine.renewEntries?.bind(engine)
    this.#entries = renewEntries && new EntryRenewals(renewEntries, this.expiry, engine.ttlMs, world)
    this.#removals = renewEntries ? undefined : new PendingRemovals(engine, world)
    engine.onEnd?.((reason) => this.expiry.expire('the engine ended its session', reason))
    engine.onMove?.(() => {
      this.#followTtlChange()
      this.#movedAt = momentOf(world)
    })
    this.#renewal.schedule(engine.ttlMs / RENEWALS_PER_TTL)
    // Every retry that backs off listens to it.
    setMaxListeners(0, this.#closed.signal)
  }

  get alive(): boolean {
    return this.expiry.alive
  }

  /** Renews an entry, whose enqueue was first sent at `sentAt`, until it is dequeued. Returns its expiry, unless it is too old. */
  keep(
    queue: string,
    entry: QueueEntry,
    sentAt: Moment,
    enqueued: Enqueued,
  ): Expiry | Promise<Expiry | undefined> {
    this.#onAnswer()
    return this.#entries?.add({ queue, entry }, sentAt, enqueued) ?? this.expiry
  }

  /**
   * Removes an entry, which must be the object that was enqueued. Resolves once the engine has confirmed the removal, the
   * entry's lease has ended or the retry window has passed; the removal then continues in the background. Never
   * rejects, because the caller could do nothing about it.
   */
  dequeue(queue: string, entry: QueueEntry): Promise<void> {
    const own = this.#entries?.remove(entry)
    const expiry = own ?? this.expiry
    const removal = this.#retry(
      () => this.engine.dequeue(queue, entry),
      () => this.#removals?.add({ queue, entry }),
    )
    if (!expiry.alive) return Promise.resolve()

    return abortableWait(undefined, (resolve) => {
      void removal.then(resolve)
      const unsubscribe = expiry.onEnd(() => resolve())
      return () => {
        unsubscribe()
        own?.cancel()
      }
    })
  }

  /** Notifies the waiter behind this entry that it was granted. Never rejects. */
  async markGranted(queue: string, entry: QueueEntry): Promise<void> {
    await this.#retry(() => this.engine.markGranted(queue, entry))
  }

  async close(): Promise<void> {
    this.#closed.abort()
    this.#removals?.stop()
    this.expiry.expire('its session was closed', undefined)
    await this.engine.close()
  }

  async #retry(action: () => Promise<void>, onGiveUp?: () => void): Promise<void> {
    const { clock } = this.#world
    const giveUpMs = clock.monotonicMs() + (this.#entries ? 1 : RETRY_WINDOW_TTLS) * this.engine.ttlMs
    do {
      try {
        await action()
        this.#onAnswer()
        return
      } catch {
        await this.#backOff()
      }
    } while (clock.monotonicMs() < giveUpMs && !this.#closed.signal.aborted)
    onGiveUp?.()
  }

  /** Ends early when the session is closed. While the engine is unreachable, no socket keeps the process alive. */
  async #backOff(): Promise<void> {
    const stopKeepAlive = this.#world.keepAlive()
    await Promise.allSettled([
      sleep(this.#world.timers, this.engine.ttlMs / RETRIES_PER_TTL, this.#closed.signal),
    ])
    stopKeepAlive()
  }

  async #renew(signal: AbortSignal): Promise<number> {
    const sentAt = momentOf(this.#world)
    // A late renewal only keeps entries in the engine that the end of the session is removing.
    await abortable(this.engine.renew(), signal)
    this.expiry.renewed(sentAt)
    return this.#ttlMs / RENEWALS_PER_TTL
  }

  /** Adopts and returns the current TTL: the servers of one engine may grant different ones. */
  #followTtlChange(): number {
    const { ttlMs } = this.engine
    if (ttlMs === this.#ttlMs || this.expiry.end !== undefined) return ttlMs
    this.#ttlMs = ttlMs
    this.expiry.granted(ttlMs, this.#movedAt)
    this.#renewal.wake()
    return ttlMs
  }
}
