import { withTimeout } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/engines/index.ts'
import type { PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import type { EntryEvent, QueueEntry, RecordStore } from '../../core/index.ts'
import type { Caller, Enqueued, LockSession, OwnEntry } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { renewalLimit, renewByQueue } from '../renewals.ts'
import type { LockConnections } from './lock-connections.ts'
import { PostgresRecords } from './postgres-records.ts'
import { isLockTimeout, type RowQueues } from './row-queues.ts'
import type { LockStatements } from './statements.ts'
import type { Sweeper } from './sweeper.ts'

/** Time for which `close` waits for its statements, which run one after the other, in ms. */
const CLOSE_TIMEOUT_MS = 5_000

/** An entry as it is stored in the JSON column. `passed` is true once it was marked as granted. */
interface StoredEntry extends QueueEntry {
  readonly token: string
  /** Expiry time, in ms since 1970 by the server's clock. */
  readonly ends: number
  readonly passed: boolean
}

interface Row {
  /** The entries, as JSON. */
  readonly places: string
  readonly now?: string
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
export class PostgresLockSession implements LockSession {
  readonly ttlMs: number
  readonly tokenDomain: string
  readonly records: RecordStore
  readonly #engine: PostgresEngine
  readonly #renewals: PostgresEngine
  readonly #writes: RowQueues
  readonly #reads: RowQueues
  readonly #statements: LockStatements
  readonly #sweeper: Sweeper
  /** Queue of each entry that may be in the engine, by id. */
  readonly #own = new Map<string, string>()
  /** Ids of the entries whose enqueue has failed and certainly added nothing. Their dequeue needs no statement. */
  readonly #neverAdded = new Set<string>()

  constructor(
    { commands, renewals, waiting }: LockConnections,
    statements: LockStatements,
    sweeper: Sweeper,
    ttlMs: number,
    tokenDomain: string,
  ) {
    this.#engine = commands
    this.#renewals = renewals
    this.#writes = waiting.writes
    this.#reads = waiting.reads
    this.#statements = statements
    this.#sweeper = sweeper
    this.records = new PostgresRecords(commands, waiting.records, statements)
    this.ttlMs = ttlMs
    this.tokenDomain = tokenDomain
  }

  async enqueue(queue: string, entry: QueueEntry, caller?: Caller): Promise<Enqueued> {
    const [row] = await this.#add(queue, entry, caller)
    this.#sweeper.countEntry()
    const entries = entriesOf(row)
    const { token, ends } = entries.find(({ id }) => id === entry.id)!
    const remainingMs = async (): Promise<number> => {
      const [clock] = await this.#renewals.query<Row>(this.#statements.clock, [], renewalLimit(this.ttlMs))
      return ends - Number(clock!.now)
    }
    return { entries, token: BigInt(token), remainingMs }
  }

  async list(queue: string, signal?: AbortSignal): Promise<readonly QueueEntry[]> {
    const [row] = await this.#read(queue, signal)
    return entriesOf(row)
  }

  async waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(entries, signal, async ({ id }, wake) => {
      const unsubscribe = await this.#reads.run(queue, () => {
        signal.throwIfAborted()
        return this.#engine.subscribe(`fenbu_lock_${id}`, wake)
      })
      const [row] = await this.#read(queue, signal).catch((error: unknown) => {
        unsubscribe()
        throw error
      })
      const entry = entriesOf(row).find((each) => each.id === id)
      if (entry === undefined || (entry.passed && event === 'granted')) wake()
      // An entry that expires sends no notification.
      const timer = nodeTimers.after(
        entry === undefined ? 0 : Math.max(0, entry.ends - Number(row!.now)),
        wake,
      )
      return () => {
        timer.cancel()
        unsubscribe()
      }
    })
  }

  async markGranted(queue: string, { id }: QueueEntry): Promise<void> {
    await this.#writes.run(queue, () => this.#engine.query(this.#statements.markGranted, [queue, id]))
  }

  async dequeue(queue: string, { id }: QueueEntry): Promise<void> {
    if (this.#neverAdded.delete(id)) return
    try {
      await this.#writes.run(queue, () => this.#engine.query(this.#statements.dequeue, [queue, id]))
    } finally {
      this.#own.delete(id)
    }
  }

  async renew(): Promise<void> {
    const limit = renewalLimit(this.ttlMs)
    await Promise.all([...new Set([this.#renewals, this.#engine])].map((engine) => engine.ready(limit)))
  }

  /**
   * One statement renews all rows that are not locked. A contended row may be locked at every attempt, so each locked row is
   * then awaited on the connection for commands: ahead of the requests for that row, and of the others unless that would
   * delay the other renewals.
   */
  renewEntries(entries: readonly OwnEntry[]): readonly Promise<boolean>[] {
    const values = [
      [...new Set(entries.map(({ queue }) => queue))],
      entries.map(({ entry }) => entry.id),
      this.ttlMs,
    ]
    const renewing = this.#renewals
      .query<RenewedRow>(this.#statements.renew, values, renewalLimit(this.ttlMs))
      .then((rows) => new Map(rows.map(({ queue, places }) => [queue, places])))
    return renewByQueue(entries, async (queue, own) => {
      const places = (await renewing).get(queue)
      const [row] = places === null ? await this.#renewLocked(queue, own) : [{ places: places ?? '[]' }]
      const kept = new Set(entriesOf(row).map(({ id }) => id))
      return ({ id }) => kept.has(id)
    })
  }

  async close(): Promise<void> {
    const leaving = [...this.#own].map(([id, queue]) => this.dequeue(queue, { id, kind: 'exclusive' }))
    const closing = Promise.allSettled([...leaving, this.#sweeper.close()])
    await withTimeout<unknown>(nodeTimers, CLOSE_TIMEOUT_MS, closing, () => {})
  }

  async #add(
    queue: string,
    { id, kind, permits }: QueueEntry,
    caller: Caller | undefined,
  ): Promise<readonly Row[]> {
    let mayExist = this.#own.has(id)
    this.#neverAdded.delete(id)
    this.#own.set(id, queue)
    const values = [queue, id, kind, this.ttlMs, permits ?? null]
    try {
      return await this.#writes.run(queue, () => {
        caller?.throwIfCancelled()
        return this.#engine.query<Row>(this.#statements.enqueue, values).catch((error: unknown) => {
          mayExist ||= !isLockTimeout(error)
          throw error
        })
      })
    } catch (error) {
      if (!mayExist) {
        this.#own.delete(id)
        this.#neverAdded.add(id)
      }
      throw error
    }
  }

  #read(queue: string, signal: AbortSignal | undefined): Promise<readonly Row[]> {
    return this.#reads.run(queue, () => {
      // Not passed to the query, which would then stop waiting for a statement that still occupies the connection.
      signal?.throwIfAborted()
      return this.#engine.query<Row>(this.#statements.list, [queue])
    })
  }

  #renewLocked(queue: string, entries: readonly QueueEntry[]): Promise<readonly Row[]> {
    const values = [queue, entries.map(({ id }) => id), this.ttlMs]
    const options = { isRenewal: this.#engine !== this.#renewals }
    return this.#writes.run(
      queue,
      () => this.#engine.query<Row>(this.#statements.renewLocked, values, options),
      true,
    )
  }
}

function entriesOf(row: Row | undefined): readonly StoredEntry[] {
  return row === undefined ? [] : JSON.parse(row.places)
}
