import type { QueueEntry, RecordStore } from '../../core/index.ts'
import type { Enqueued, EnqueueOptions, OwnEntry, PollingSession } from '../../session/lock-session.ts'
import { renewalLimit, renewByQueue } from '../renewals.ts'
import type { SqlQueues } from './sql-queues.ts'
import { Sweeper } from './sweeper.ts'

/**
 * The database has no sessions for locks: each entry has an expiry time, which renewals extend. Tokens are only as
 * durable as the database. The fenced rows must therefore be in the same database, so that a failover loses both or
 * neither.
 */
export class SqlLockSession implements PollingSession {
  readonly ttlMs: number
  readonly records: RecordStore
  readonly #queues: SqlQueues
  readonly #sweeper: Sweeper
  /** Queue of each entry that may be in the engine, by id. */
  readonly #own = new Map<string, string>()
  /** The entries whose enqueue has certainly added nothing. Their dequeue needs no statement. */
  readonly #neverAdded = new WeakSet<QueueEntry>()

  /** The sessions of a client share `queues` and `records`. */
  constructor(queues: SqlQueues, records: RecordStore, ttlMs: number) {
    this.#queues = queues
    this.records = records
    this.ttlMs = ttlMs
    this.#sweeper = new Sweeper(queues.rows)
    this.#sweeper.start()
  }

  get tokenDomain(): string {
    return this.#queues.domain.name
  }

  async enqueue(
    queue: string,
    entry: QueueEntry,
    { caller, isTry = false }: EnqueueOptions = {},
  ): Promise<Enqueued> {
    const isRetry = this.#own.has(entry.id)
    this.#neverAdded.delete(entry)
    this.#own.set(entry.id, queue)
    const forget = (): void => {
      if (isRetry) return
      this.#own.delete(entry.id)
      this.#neverAdded.add(entry)
    }

    // The caller is checked only before a statement is sent.
    const throwIfCancelled = (): void => {
      try {
        caller?.throwIfCancelled()
      } catch (reason) {
        forget()
        throw reason
      }
    }
    const change = { type: 'add', entry, ttlMs: this.ttlMs, isTry } as const
    const entries = await this.#queues.change(queue, change, { throwIfCancelled })
    this.#sweeper.countEntry()

    const added = entries.find(({ id }) => id === entry.id)
    if (added === undefined) {
      forget()
      return { entries, token: undefined }
    }
    return {
      entries,
      token: BigInt(added.token),
      remainingMs: async () => added.ends - (await this.#queues.rows.serverMs(renewalLimit(this.ttlMs))),
    }
  }

  list(queue: string): Promise<readonly QueueEntry[]> {
    return this.#queues.read(queue)
  }

  /** A token is the server's time of the enqueue, in microseconds. */
  async otherWaitsMs(queue: string): Promise<readonly number[]> {
    const others = (await this.#queues.read(queue)).filter((entry) => !this.#queues.isOwn(entry))
    if (others.length === 0) return []

    const nowMs = await this.#queues.rows.serverMs(renewalLimit(this.ttlMs))
    return others.map(({ token, waitedMs = 0 }) => nowMs - Number(token) / 1_000 + waitedMs)
  }

  waitForTurn(
    queue: string,
    entry: QueueEntry,
    signal: AbortSignal,
    deadlineMs: number,
  ): Promise<readonly QueueEntry[]> {
    return this.#queues.poller.waitForTurn(queue, entry, signal, deadlineMs)
  }

  async markGranted(queue: string, entry: QueueEntry): Promise<void> {
    await this.#queues.change(queue, { type: 'grant', entry })
  }

  async dequeue(queue: string, entry: QueueEntry): Promise<void> {
    if (this.#neverAdded.delete(entry)) return
    try {
      await this.#queues.change(queue, { type: 'remove', entry })
    } finally {
      this.#own.delete(entry.id)
    }
  }

  renew(): Promise<void> {
    return this.#queues.rows.ready(renewalLimit(this.ttlMs))
  }

  /**
   * One statement renews all rows that are not locked. A contended row may be locked at every attempt, so the renewal of each
   * locked row then goes to the connection for commands, ahead of the other requests.
   */
  renewEntries(entries: readonly OwnEntry[]): readonly Promise<boolean>[] {
    const { ttlMs } = this
    const renewing = this.#queues.rows.renew(entries, ttlMs, renewalLimit(ttlMs))

    return renewByQueue(entries, async (queue, own) => {
      const renewed = (await renewing).get(queue)
      const stored =
        renewed === null
          ? await this.#queues.change(queue, { type: 'renew', entries: own, ttlMs })
          : (renewed ?? [])
      const kept = new Set(stored.map(({ id }) => id))
      return ({ id }) => kept.has(id)
    })
  }

  async close(): Promise<void> {
    const leaving = [...this.#own].map(([id, queue]) => this.dequeue(queue, { id, kind: 'exclusive' }))
    await Promise.allSettled([...leaving, this.#sweeper.close()])
  }
}
