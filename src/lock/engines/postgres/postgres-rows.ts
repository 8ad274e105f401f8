import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import type { OwnEntry } from '../../session/lock-session.ts'
import type { ChangedRow, FirstWaiterOf, LockRows, RowChange, StoredEntry } from '../sql/lock-rows.ts'
import type { LockConnections } from './lock-connections.ts'
import type { LockStatements } from './statements.ts'

/** Rows that one sweep examines. */
const ROWS_PER_SWEEP = 5_000
const ROWS_AT_START = 10_000

interface Row {
  readonly queue: string
  /** The entries, as JSON. */
  readonly places: string
}

/** The lock tables of one schema. Changes and reads share one connection, which keeps them in order. */
export class PostgresRows implements LockRows {
  readonly url: string
  readonly dialect = 'postgres'
  readonly #connections: LockConnections
  readonly #statements: LockStatements
  /** The last queue that a sweep has examined. */
  #cursor = ''

  constructor(connections: LockConnections, statements: LockStatements) {
    this.url = connections.commands.url
    this.#connections = connections
    this.#statements = statements
  }

  async change(
    changes: ReadonlyMap<string, RowChange>,
    firstWaiterOf: FirstWaiterOf,
  ): Promise<ReadonlyMap<string, ChangedRow>> {
    const { commands } = this.#connections
    const ids = [...changes].flatMap(([queue, { add, renew }]) => [
      firstWaiterOf(queue),
      ...add.map(({ entry }) => entry.id),
      ...Object.keys(renew),
    ])
    const values = [[...changes.keys()], JSON.stringify(Object.fromEntries(changes)), idSetOf(ids)]
    const hasTryLock = [...changes.values()].some(({ add }) => add.some(({ isTry }) => isTry))

    // Only the form for one row is prepared. The other searches the table, and a plan made for a small table would scan a large one.
    const { one, several } = hasTryLock ? this.#statements.changeWithTryLocks : this.#statements.change
    const rows: readonly (Row & Pick<ChangedRow, 'domain'>)[] =
      changes.size === 1
        ? await commands.repeat('fenbu_lock', one, values)
        : await commands.query(several, values)
    return new Map(rows.map(({ queue, places, domain }) => [queue, { entries: JSON.parse(places), domain }]))
  }

  async read(
    queues: readonly string[],
    firstWaiterOf?: FirstWaiterOf,
  ): Promise<ReadonlyMap<string, readonly StoredEntry[]>> {
    const { commands } = this.#connections
    const rows = firstWaiterOf
      ? await commands.query<Row>(this.#statements.poll, [queues, idSetOf(queues.map(firstWaiterOf))])
      : await commands.query<Row>(this.#statements.list, [queues])
    return new Map(rows.map(({ queue, places }) => [queue, JSON.parse(places)]))
  }

  async renew(
    entries: readonly OwnEntry[],
    ttlMs: number,
    limit: EngineCallOptions,
  ): Promise<ReadonlyMap<string, readonly StoredEntry[] | null>> {
    type RenewedRow = { readonly queue: string; readonly places: string | null }
    const values = [
      [...new Set(entries.map(({ queue }) => queue))],
      entries.map(({ entry }) => entry.id),
      ttlMs,
    ]
    const rows = await this.#connections.renewals.query<RenewedRow>(this.#statements.renew, values, limit)
    return new Map(rows.map(({ queue, places }) => [queue, places === null ? null : JSON.parse(places)]))
  }

  async serverMs(limit: EngineCallOptions): Promise<number> {
    const [clock] = await this.#connections.renewals.query<{ now: string }>(this.#statements.clock, [], limit)
    return Number(clock!.now)
  }

  async ready(limit: EngineCallOptions): Promise<void> {
    const { commands, renewals } = this.#connections
    await Promise.all([renewals.ready(limit), commands.ready(limit)])
  }

  /** The first sweep reads a random sample, and the later ones walk the primary key. */
  async sweep(isFirst: boolean, signal: AbortSignal): Promise<void> {
    const { commands } = this.#connections
    if (isFirst) {
      await commands.query(this.#statements.sweep, [ROWS_AT_START], { signal })
      return
    }

    const [row] = await commands.query<{ last: string; examined: string }>(
      this.#statements.sweepAfter,
      [this.#cursor, ROWS_PER_SWEEP],
      { signal },
    )
    this.#cursor = Number(row!.examined) < ROWS_PER_SWEEP ? '' : row!.last
  }

  async readDomain(): Promise<string | undefined> {
    const [row] = await this.#connections.commands.query<{ domain: string }>(this.#statements.domain)
    return row?.domain
  }

  async createDomain(id: string): Promise<void> {
    await this.#connections.commands.query(this.#statements.createDomain(id))
  }
}

/** A JSON object with the ids as its keys, which PostgreSQL finds by binary search. */
function idSetOf(ids: readonly (string | undefined)[]): string {
  return JSON.stringify(Object.fromEntries(ids.filter((id) => id !== undefined).map((id) => [id, true])))
}
