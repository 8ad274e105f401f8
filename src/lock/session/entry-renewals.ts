import { BackgroundTask } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import type { Moment, QueueEntry } from '../core/index.ts'
import { type LockWorld, momentOf, taskWorldOf } from '../world.ts'
import { EntryMap } from './entry-map.ts'
import { Expiry } from './expiry.ts'
import type { Enqueued, OwnEntry, RenewEntries } from './lock-session.ts'

/** An entry is due this share of the TTL after its last renewal was sent, whether or not that has been answered. */
const DUE_SHARE = 1 / 4
/** Searches for due entries per TTL. A failed renewal is retried at the next one. */
const RUNS_PER_TTL = 12

/** An entry that is being renewed. */
class RenewedEntry implements OwnEntry {
  readonly queue: string
  readonly entry: QueueEntry
  readonly ttlMs: number
  readonly expiry: Expiry
  problem: unknown
  /** Monotonic time of the next renewal. */
  dueMs: number

  constructor({ queue, entry }: OwnEntry, ttlMs: number, sentAt: Moment, world: LockWorld) {
    this.queue = queue
    this.entry = entry
    this.ttlMs = ttlMs
    this.dueMs = sentAt.monotonicMs + DUE_SHARE * ttlMs
    this.expiry = new Expiry(this, sentAt, world)
  }
}

/**
 * Renews the entries of an engine without sessions, where each entry expires by itself. Each has its own validity and no
 * renewal waits for another, so a stopped shard or a locked row ends only the leases that are stored there.
 */
export class EntryRenewals {
  readonly #renew: RenewEntries
  readonly #session: Expiry
  readonly #ttlMs: number
  readonly #world: LockWorld
  readonly #entries = new EntryMap<RenewedEntry>()
  readonly #task: BackgroundTask

  /** Each confirmed entry extends `session`, whose end also ends all entries. */
  constructor(renew: RenewEntries, session: Expiry, ttlMs: number, world: LockWorld) {
    this.#renew = renew
    this.#session = session
    this.#ttlMs = ttlMs
    this.#world = world
    const intervalMs = ttlMs / RUNS_PER_TTL
    this.#task = new BackgroundTask(taskWorldOf(world), {
      run: async () => this.#renewDue(),
      timeoutMs: ttlMs,
      intervalMs,
      backoffMs: intervalMs,
      backoffMsMax: intervalMs,
      reporter: new TaskLog('renewal of lock entries'),
    })
    this.#task.schedule(intervalMs)
    session.onEnd((reason) => {
      void this.#task.stop(reason)
      for (const { expiry, problem } of this.#entries.values())
        expiry.expire('its session has ended', problem ?? reason)
    })
  }

  /**
   * Starts renewing an entry whose enqueue was sent at `sentAt` and is confirmed. Returns undefined if the entry is too old to
   * be renewed in time. On a failure, repeat the enqueue.
   */
  add(own: OwnEntry, sentAt: Moment, enqueued: Enqueued): Expiry | Promise<Expiry | undefined> {
    const isLate = this.#world.clock.monotonicMs() - sentAt.monotonicMs > DUE_SHARE * this.#ttlMs
    return isLate ? this.#addLate(own, enqueued) : this.#start(own, sentAt)
  }

  /** Stops renewing an entry. Returns its expiry, which the caller must cancel. */
  remove(entry: QueueEntry): Expiry | undefined {
    return this.#entries.delete(entry)?.expiry
  }

  /**
   * A request that waited long may have used up the TTL, or not even have started it. A renewal cannot tell which: it also
   * succeeds for an entry that a waiter has seen as expired, or that a delayed attempt has added again.
   */
  async #addLate(own: OwnEntry, enqueued: Enqueued): Promise<Expiry | undefined> {
    const now = momentOf(this.#world)
    const remainingMs = await enqueued.remainingMs!()
    if (remainingMs < DUE_SHARE * this.#ttlMs) return undefined

    const ageMs = Math.max(0, this.#ttlMs - remainingMs)
    return this.#start(own, { monotonicMs: now.monotonicMs - ageMs, wallMs: now.wallMs - ageMs })
  }

  #start(own: OwnEntry, startedAt: Moment): Expiry {
    this.#session.renewed(startedAt)
    if (this.#session.end !== undefined) return this.#session

    const renewed = new RenewedEntry(own, this.#ttlMs, startedAt, this.#world)
    this.#entries.set(own.entry, renewed)
    return renewed.expiry
  }

  /** Sends the due renewals without waiting for them. Throws the problem of an earlier one, so that the task reports it. */
  #renewDue(): void {
    const sentAt = momentOf(this.#world)
    const entries = this.#entries.values().filter(({ expiry }) => expiry.end === undefined)
    const due = entries.filter(({ dueMs }) => dueMs <= sentAt.monotonicMs)
    const replies = due.length > 0 ? this.#renew(due) : []
    for (const [at, each] of due.entries()) void this.#await(each, replies[at]!, sentAt)
    const failing = entries.find(({ problem }) => problem !== undefined)
    if (failing) throw failing.problem
  }

  async #await(renewed: RenewedEntry, reply: Promise<boolean>, sentAt: Moment): Promise<void> {
    renewed.dueMs = sentAt.monotonicMs + DUE_SHARE * this.#ttlMs
    try {
      const exists = await reply
      if (this.#entries.get(renewed.entry) !== renewed) return
      if (!exists)
        return renewed.expiry.expire(`the engine no longer has its entry in ${renewed.queue}`, undefined)
      renewed.problem = undefined
      this.#session.renewed(sentAt)
      renewed.expiry.renewed(sentAt)
    } catch (error) {
      renewed.problem = error
      renewed.dueMs = sentAt.monotonicMs
    }
  }
}
