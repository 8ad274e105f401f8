import type { QueueEntry, RecordStore } from '../../core/index.ts'
import type { Enqueued, EnqueueOptions, OwnEntry, PollingSession } from '../../session/lock-session.ts'
import { renewalLimit, renewByQueue } from '../renewals.ts'
import type { LockConnections } from './lock-connections.ts'
import { entriesOf, type PostgresQueues } from './postgres-queues.ts'
import type { LockStatements } from './statements.ts'
import { Sweeper } from './sweeper.ts'

/** The access to the tables of one schema, which the sessions of a client share. */
export interface SchemaAccess {
  readonly statements: LockStatements
  readonly queues: PostgresQueues
  readonly records: RecordStore
}

interface RenewedRow {
  readonly queue: string
  /** Null if another transaction has locked the row. */
  readonly places: string | null
}

/**
 * The database has no sessions for locks: each entry has an expiry time, which renewals extend. Tokens are only as
 * durable as the database. The fenced rows must therefore be in the same database, so that a failover loses both or
 * neither.
 */
export class PostgresLockSession implements PollingSession {
  readonly ttlMs: number
  readonly records: RecordStore
  readonly #connections: LockConnections
  readonly #queues: PostgresQueues
  readonly #statements: LockStatements
  readonly #sweeper: Sweeper
  /** Queue of each entry that may be in the engine, by id. */
  readonly #own = new Map<string, string>()
  /** The entries whose enqueue has certainly added nothing. Their dequeue needs no statement. */
  readonly #neverAdded = new WeakSet<QueueEntry>()

  constructor(connections: LockConnections, { statements, queues, records }: SchemaAccess, ttlMs: number) {
    this.#connections = connections
    this.#queues = queues
    this.#statements = statements
    this.records = records
    this.ttlMs = ttlMs
    this.#sweeper = new Sweeper(connections.commands, statements)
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
      remainingMs: async () => added.ends - (await this.#serverMs()),
    }
  }

  list(queue: string): Promise<readonly QueueEntry[]> {
    return this.#queues.read(queue)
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

  async renew(): Promise<void> {
    const { commands, renewals } = this.#connections
    const limit = renewalLimit(this.ttlMs)
    await Promise.all([...new Set([renewals, commands])].map((engine) => engine.ready(limit)))
  }

  /**
   * One statement renews all rows that are not locked. A contended row may be locked at every attempt, so the renewal of each
   * locked row then goes to the connection for commands, ahead of the other requests.
   */
  renewEntries(entries: readonly OwnEntry[]): readonly Promise<boolean>[] {
    const { ttlMs } = this
    const values = [
      [...new Set(entries.map(({ queue }) => queue))],
      entries.map(({ entry }) => entry.id),
      ttlMs,
    ]
    const renewing = this.#connections.renewals
      .query<RenewedRow>(this.#statements.renew, values, renewalLimit(ttlMs))
      .then((rows) => new Map(rows.map(({ queue, places }) => [queue, places])))

    return renewByQueue(entries, async (queue, own) => {
      const places = (await renewing).get(queue)
      const stored =
        places === null
          ? await this.#queues.change(queue, { type: 'renew', entries: own, ttlMs })
          : entriesOf(places)
      const kept = new Set(stored.map(({ id }) => id))
      return ({ id }) => kept.has(id)
    })
  }

  async close(): Promise<void> {
    const leaving = [...this.#own].map(([id, queue]) => this.dequeue(queue, { id, kind: 'exclusive' }))
    await Promise.allSettled([...leaving, this.#sweeper.close()])
  }

  async #serverMs(): Promise<number> {
    const { renewals } = this.#connections
    const [clock] = await renewals.query<{ now: string }>(
      this.#statements.clock,
      [],
      renewalLimit(this.ttlMs),
    )
    return Number(clock!.now)
  }
}
