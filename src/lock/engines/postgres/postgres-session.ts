import { withTimeout } from '../../../base/index.ts'
import { nodeTimers, type PostgresEngine } from '../../../engines/index.ts'
import type { EntryEvent, QueueEntry, RecordStore } from '../../core/index.ts'
import type { Enqueued, LockSession, OwnEntry } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { renewalLimit, renewByQueue } from '../renewals.ts'
import { type LockConnections, writeRow } from './lock-connections.ts'
import { PostgresRecords } from './postgres-records.ts'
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
  readonly #statements: LockStatements
  readonly #sweeper: Sweeper
  /** Queue of each entry that may be in the engine, by id. */
  readonly #own = new Map<string, string>()

  constructor(
    { commands, renewals }: LockConnections,
    statements: LockStatements,
    sweeper: Sweeper,
    ttlMs: number,
    tokenDomain: string,
  ) {
    this.#engine = commands
    this.#renewals = renewals
    this.#statements = statements
    this.#sweeper = sweeper
    this.records = new PostgresRecords(commands, statements)
    this.ttlMs = ttlMs
    this.tokenDomain = tokenDomain
  }

  async enqueue(queue: string, { id, kind, permits }: QueueEntry): Promise<Enqueued> {
    this.#own.set(id, queue)
    const values = [queue, id, kind, this.ttlMs, permits ?? null]
    const [row] = await writeRow<Row>(this.#engine, this.#statements.enqueue, values)
    this.#sweeper.countEntry()
    const entries = entriesOf(row)
    const { token, ends } = entries.find((entry) => entry.id === id)!
    const remainingMs = async (): Promise<number> => {
      const [clock] = await this.#renewals.query<Row>(this.#statements.clock, [], renewalLimit(this.ttlMs))
      return ends - Number(clock!.now)
    }
    return { entries, token: BigInt(token), remainingMs }
  }

  async list(queue: string): Promise<readonly QueueEntry[]> {
    const [row] = await this.#engine.query<Row>(this.#statements.list, [queue])
    return entriesOf(row)
  }

  async waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(entries, signal, async ({ id }, wake) => {
      const unsubscribe = await this.#engine.subscribe(`fenbu_lock_${id}`, wake)
      const [row] = await this.#engine.query<Row>(this.#statements.list, [queue]).catch((error: unknown) => {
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
    await writeRow(this.#engine, this.#statements.markGranted, [queue, id])
  }

  async dequeue(queue: string, { id }: QueueEntry): Promise<void> {
    try {
      await writeRow(this.#engine, this.#statements.dequeue, [queue, id])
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
   * then awaited on the connection for commands: ahead of their backlog, unless that would delay the other renewals.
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
      const [row] =
        places === null
          ? await this.#engine.query<Row>(
              this.#statements.renewLocked,
              [queue, own.map(({ id }) => id), this.ttlMs],
              { isRenewal: this.#engine !== this.#renewals },
            )
          : [{ places: places ?? '[]' }]
      const kept = new Set(entriesOf(row).map(({ id }) => id))
      return ({ id }) => kept.has(id)
    })
  }

  async close(): Promise<void> {
    const leaving = [...this.#own].map(([id, queue]) => this.dequeue(queue, { id, kind: 'exclusive' }))
    const closing = Promise.allSettled([...leaving, this.#sweeper.close()])
    await withTimeout<unknown>(nodeTimers, CLOSE_TIMEOUT_MS, closing, () => {})
  }
}

function entriesOf(row: Row | undefined): readonly StoredEntry[] {
  return row === undefined ? [] : JSON.parse(row.places)
}
