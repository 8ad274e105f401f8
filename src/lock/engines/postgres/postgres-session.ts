import { nodeTimers, type PostgresEngine } from '../../../engines/index.ts'
import { type EntryEvent, lockError, type QueueEntry, type RecordStore } from '../../core/index.ts'
import type { Enqueued, LockSession } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { renewalLimit } from '../renewal-limit.ts'
import { PostgresRecords } from './postgres-records.ts'
import type { LockStatements } from './statements.ts'
import type { Sweeper } from './sweeper.ts'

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
  readonly #statements: LockStatements
  readonly #sweeper: Sweeper
  /**
   * Queue of each own entry. An entry is renewed from the moment it is sent, since its TTL runs before the reply
   * arrives.
   */
  readonly #own = new Map<string, string>()
  /** Ids of the entries whose enqueue is not confirmed yet. */
  readonly #enqueueing = new Set<string>()
  #ended: (reason: Error) => void = () => {}

  constructor(
    engine: PostgresEngine,
    statements: LockStatements,
    sweeper: Sweeper,
    ttlMs: number,
    tokenDomain: string,
  ) {
    this.#engine = engine
    this.#statements = statements
    this.#sweeper = sweeper
    this.records = new PostgresRecords(engine, statements)
    this.ttlMs = ttlMs
    this.tokenDomain = tokenDomain
  }

  async enqueue(queue: string, { id, kind, permits }: QueueEntry): Promise<Enqueued> {
    this.#own.set(id, queue)
    this.#enqueueing.add(id)
    const values = [queue, id, kind, this.ttlMs, permits ?? null]
    const [row] = await this.#engine.query<Row>(this.#statements.enqueue, values)
    this.#enqueueing.delete(id)
    this.#sweeper.countEntry()
    const entries = entriesOf(row)
    return { entries, token: BigInt(entries.find((entry) => entry.id === id)!.token) }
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
    await this.#engine.query(this.#statements.markGranted, [queue, id])
  }

  async dequeue(queue: string, { id }: QueueEntry): Promise<void> {
    this.#own.delete(id)
    this.#enqueueing.delete(id)
    await this.#engine.query(this.#statements.dequeue, [queue, id])
  }

  async renew(): Promise<void> {
    const ids = [...this.#own.keys()]
    const limit = renewalLimit(this.ttlMs)
    if (ids.length === 0) return await this.#engine.ready(limit)
    const values = [[...new Set(this.#own.values())], ids, this.ttlMs]
    const rows = await this.#engine.query<Row>(this.#statements.renew, values, limit)
    const kept = new Set(rows.flatMap(entriesOf).map(({ id }) => id))
    const lost = ids.find((id) => !kept.has(id) && this.#own.has(id) && !this.#enqueueing.has(id))
    if (lost === undefined) return
    const reason = lockError('LOCK_LOST', `${this.#engine.url}: the lock entry ${lost} has expired`)
    this.#ended(reason)
    throw reason
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  async close(): Promise<void> {
    const leaving = [...this.#own].map(([id, queue]) => this.dequeue(queue, { id, kind: 'exclusive' }))
    await Promise.allSettled([...leaving, this.#sweeper.close()])
  }
}

function entriesOf(row: Row | undefined): readonly StoredEntry[] {
  return row === undefined ? [] : JSON.parse(row.places)
}
