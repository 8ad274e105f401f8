import type { PostgresEngine } from '../../engines/index.ts'
import { type Departure, lockError, type Place, type Records } from '../core/index.ts'
import { firstOf } from '../first-of.ts'
import type { Entry, LockSession } from '../lock-session.ts'
import { renewalLimit } from '../renewal-limit.ts'
import { PostgresRecords } from './postgres-records.ts'
import type { LockStatements } from './statements.ts'
import type { Sweeper } from './sweeper.ts'

/** As the database keeps it. */
interface KeptPlace extends Place {
  readonly token: string
  /** When it ends unless it is renewed, ms since 1970 by the clock of the server. */
  readonly ends: number
  readonly passed: boolean
}

interface Row {
  /** JSON. */
  readonly places: string
  readonly now?: string
}

/**
 * Places have a life of their own in the database, which renewals prolong. Tokens are as durable as the rows beside
 * them: what they fence must lie in the same database, so that a replica that takes over has lost both or neither.
 */
export class PostgresLockSession implements LockSession {
  readonly ttlMs: number
  readonly tokenDomain: string
  readonly records: Records
  readonly #engine: PostgresEngine
  readonly #statements: LockStatements
  readonly #sweeper: Sweeper
  /** The queues of the own places, from when they are asked for: their life runs while the reply is on its way. */
  readonly #own = new Map<string, string>()
  /** Those that the server is not known to have. */
  readonly #entering = new Set<string>()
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

  async enter(queue: string, { id, kind, permits }: Place): Promise<Entry> {
    this.#own.set(id, queue)
    this.#entering.add(id)
    const values = [queue, id, kind, this.ttlMs, permits ?? null]
    const [row] = await this.#engine.query<Row>(this.#statements.enter, values)
    this.#entering.delete(id)
    this.#sweeper.countEntry()
    const places = placesOf(row)
    return { places, token: BigInt(places.find((place) => place.id === id)!.token) }
  }

  async look(queue: string): Promise<readonly Place[]> {
    const [row] = await this.#engine.query<Row>(this.#statements.look, [queue])
    return placesOf(row)
  }

  async departed(
    queue: string,
    places: readonly Place[],
    how: Departure,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(places, signal, async ({ id }, wake) => {
      const unsubscribe = await this.#engine.subscribe(`fenbu_lock_${id}`, wake)
      const [row] = await this.#engine.query<Row>(this.#statements.look, [queue]).catch((error: unknown) => {
        unsubscribe()
        throw error
      })
      const place = placesOf(row).find((each) => each.id === id)
      if (place === undefined || (place.passed && how === 'passed')) wake()
      // Nobody speaks for the dead.
      const timer = setTimeout(wake, place === undefined ? 0 : place.ends - Number(row!.now))
      return () => {
        clearTimeout(timer)
        unsubscribe()
      }
    })
  }

  async pass(queue: string, { id }: Place): Promise<void> {
    await this.#engine.query(this.#statements.pass, [queue, id])
  }

  async leave(queue: string, { id }: Place): Promise<void> {
    this.#own.delete(id)
    this.#entering.delete(id)
    await this.#engine.query(this.#statements.leave, [queue, id])
  }

  async renew(): Promise<void> {
    const ids = [...this.#own.keys()]
    const limit = renewalLimit(this.ttlMs)
    if (ids.length === 0) return await this.#engine.ready(limit)
    const values = [[...new Set(this.#own.values())], ids, this.ttlMs]
    const rows = await this.#engine.query<Row>(this.#statements.renew, values, limit)
    const kept = new Set(rows.flatMap(placesOf).map(({ id }) => id))
    const lost = ids.find((id) => !kept.has(id) && this.#own.has(id) && !this.#entering.has(id))
    if (lost === undefined) return
    const reason = lockError('LOCK_LOST', `${this.#engine.url} has no place ${lost} any more`)
    this.#ended(reason)
    throw reason
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  async close(): Promise<void> {
    const leaving = [...this.#own].map(([id, queue]) => this.leave(queue, { id, kind: 'exclusive' }))
    await Promise.allSettled(leaving)
  }
}

function placesOf(row: Row | undefined): readonly KeptPlace[] {
  return row === undefined ? [] : JSON.parse(row.places)
}
