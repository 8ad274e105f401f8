import type { SqlDialect } from '../../platform/engines/index.ts'
import {
  dueRangesSql,
  findTable,
  type Session,
  type TableDatabase,
  type TableSql,
  tableIn,
  withSession,
} from '../../sql/internal.ts'
import { byIdSql, type EventSql, type IdRow, type IndexedTable } from './event-sql.ts'
import { mysqlEventSql } from './mysql.ts'
import { postgresEventSql } from './postgres.ts'
import { sqliteEventSql } from './sqlite.ts'
import { DESTINATION_SQL } from './stored-event.ts'

const EVENT_SQL: Readonly<Record<SqlDialect, EventSql>> = {
  postgres: postgresEventSql,
  mysql: mysqlEventSql,
  sqlite: sqliteEventSql,
}

/** A table with events. */
export interface EventTable {
  /** The qualified name. */
  readonly name: string
  /** For a `from`: the table with the columns of `fenbu_event`. It needs an alias. */
  readonly source: string
}

/** A failed attempt to publish an event. */
export interface Failure {
  readonly messageId: string
  readonly error: string
  /** Time until the next attempt, in ms. */
  readonly delayMs: number
}

/** The waiting events of one destination. */
export interface Backlog {
  /** The value of `DESTINATION_SQL`. */
  readonly destination: string
  readonly events: number
  /** Those that have failed or are overdue. */
  readonly stuck: number
  /** Age of the oldest, in ms. */
  readonly ageMs: number
}

/** Age from which an event without a recorded failure counts as stuck, in ms: no relay may be running. */
export const OVERDUE_MS = 60_000

/** Statements on the outbox of one database, outside of any transaction. Lists of ids are not empty, and have at most the events of one batch. */
export class EventStore {
  readonly sql: TableSql
  readonly events: EventSql
  /** The age of a row, in ms. */
  readonly ageSql: string
  readonly isStuckSql: string
  readonly #database: TableDatabase
  /** By qualified name. */
  readonly #indexed = new Map<string, IndexedTable>()

  constructor(database: TableDatabase) {
    this.sql = database.dialect.tables!
    this.events = EVENT_SQL[this.sql.dialect]
    this.ageSql = `${this.sql.nowMs} - coalesce(stored_ms, due_ms)`
    this.isStuckSql = `(attempts > 0 or ${this.ageSql} > ${OVERDUE_MS})`
    this.#database = database
  }

  /** The qualified name of `fenbu_event`. */
  get name(): string {
    return this.nameOf('fenbu_event')
  }

  /** The option `schema`, where it applies. */
  get schema(): string | undefined {
    return this.sql.dialect === 'postgres' ? this.#database.schema : undefined
  }

  nameOf(table: string): string {
    return tableIn(this.#database, table)
  }

  /** The columns of a table. Empty if it is missing, or this role may not read it. */
  async columnsOf(table: string, signal?: AbortSignal): Promise<readonly string[]> {
    const { columns, denied } = await findTable(this.#database, table, signal)
    return denied.includes('select') ? [] : columns
  }

  query<Row>(text: string, values: readonly string[], signal?: AbortSignal): Promise<readonly Row[]> {
    return withSession(this.#database, (session) => this.sql.queryAlone<Row>(session, text, values), signal)
  }

  /** Runs statements of `events` on the table with this qualified name. */
  async withTable<Result>(
    action: (session: Session, table: IndexedTable) => Promise<Result>,
    signal?: AbortSignal,
    name: string = this.name,
  ): Promise<Result> {
    const run = async (session: Session): Promise<Result> =>
      action(session, this.#indexed.get(name) ?? (await this.#readIndexes(session, name)))
    try {
      return await withSession(this.#database, run, signal)
    } catch (error) {
      // A migration may have renamed an index.
      this.#indexed.delete(name)
      throw error
    }
  }

  /** Ends the backoff or the lease of events. */
  async makeDue(ids: readonly string[], signal?: AbortSignal, name?: string): Promise<void> {
    await this.#update(ids, `due_ms = ${this.events.nowMs}`, [], signal, name)
  }

  async recordFailures(failures: readonly Failure[], signal: AbortSignal): Promise<void> {
    const values: string[] = []
    const byId = (pick: (failure: Failure) => string | number): string =>
      byIdSql(new Map(failures.map((failure) => [failure.messageId, pick(failure)])), values)
    const assignments = `attempts = attempts + 1, last_error = ${byId(({ error }) => error)},
  due_ms = ${this.events.nowMs} + ${byId(({ delayMs }) => delayMs)}`
    const ids = failures.map(({ messageId }) => messageId)
    await this.#update(ids, assignments, values, signal)
  }

  async redirect(ids: readonly string[], destination: string): Promise<void> {
    await this.#update(ids, 'destination = $2', [destination])
  }

  async remove(ids: readonly string[], signal?: AbortSignal, name?: string): Promise<void> {
    await this.withTable((session, table) => this.events.remove(session, table, ids), signal, name)
  }

  /** Whether one of the tables has due events, of any destination. */
  async hasDue(tables: readonly EventTable[], signal: AbortSignal): Promise<boolean> {
    // Without `order by`, the planner may scan the table for a first match.
    const firsts = tables.flatMap(({ name }) =>
      dueRangesSql(this.sql.nowMs).map(
        (isInRange) => `(select due_ms from ${name} where ${isInRange} order by due_ms limit 1)`,
      ),
    )
    const text = `select case when coalesce(${firsts}) is not null then 'yes' end as due`
    const ask = (session: Session) => this.events.query<{ due: unknown }>(session, text, [])
    const [row] = await withSession(this.#database, ask, signal)
    return row?.due !== null
  }

  /** Those of the ids whose events no longer wait. The list may be empty. */
  async gone(ids: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    if (ids.length === 0) return []

    const { events } = this
    const rows = await this.withTable((session, table) => {
      const text = `select message_id from ${events.withIds(table)} limit ${ids.length}`
      return events.query<IdRow>(session, text, [events.list(ids)])
    }, signal)
    const waiting = new Set(rows.map((row) => row.message_id))
    return ids.filter((id) => !waiting.has(id))
  }

  /** One entry for each destination in each table. */
  async backlog(tables: readonly EventTable[], signal?: AbortSignal): Promise<readonly Backlog[]> {
    const backlogs: Backlog[] = []
    for (const { source } of tables) {
      const text = `select ${DESTINATION_SQL} as id, count(*) as events, count(case when ${this.isStuckSql} then 1 end) as stuck,
  max(${this.ageSql}) as age from ${source} e group by 1`
      for (const row of await this.query<Record<'id' | 'events' | 'stuck' | 'age', string>>(text, [], signal))
        backlogs.push({
          destination: row.id,
          events: Number(row.events),
          stuck: Number(row.stuck),
          ageMs: Math.max(0, Number(row.age)),
        })
    }
    return backlogs
  }

  #update(
    ids: readonly string[],
    assignments: string,
    values: readonly string[],
    signal?: AbortSignal,
    name?: string,
  ): Promise<unknown> {
    return this.withTable(
      (session, table) => this.events.update(session, table, ids, assignments, values),
      signal,
      name,
    )
  }

  async #readIndexes(session: Session, name: string): Promise<IndexedTable> {
    const hints = await this.events.indexHints(session, name)
    const hintOf = (column: string): string =>
      hints.find((index) => index.first_column === column)?.hint ?? ''
    const table: IndexedTable = {
      name,
      by: (column, alias = '') => `${name} ${alias} ${hintOf(column)}`.trimEnd(),
    }
    this.#indexed.set(name, table)
    return table
  }
}
