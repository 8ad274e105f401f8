import type { SqlDialect } from '../../platform/engines/index.ts'
import type { Session, TableDatabase, TableSql } from '../../platform/sql/internal.ts'
import { tableIn, withSession } from '../../platform/sql/internal.ts'
import { dueRangesSql } from '../log/work-lease.ts'
import type { EventSql, IdRow, IndexedTable } from './sql/event-sql.ts'
import { mysqlEventSql } from './sql/mysql.ts'
import { postgresEventSql } from './sql/postgres.ts'
import { sqliteEventSql } from './sql/sqlite.ts'

const EVENT_SQL: Readonly<Record<SqlDialect, EventSql>> = {
  postgres: postgresEventSql,
  mysql: mysqlEventSql,
  sqlite: sqliteEventSql,
}

/** The tables in which events wait: those without options, and those with a key, a delay or headers. */
export type EventTableName = 'fenbu_outbox' | 'fenbu_event'

/** A row of `fenbu_outbox_failure`. */
export interface Failure {
  readonly id: string
  readonly attempts: number
  readonly error: string
  /** Time since the start of the first attempt, in ms. */
  readonly ageMs: number
}

/** The waiting events of one topic. */
export interface TopicBacklog {
  readonly topic: string
  readonly events: number
  /** Age of the oldest, in ms. */
  readonly ageMs: number
}

/** Most ids in one statement. */
export const IDS_MAX = 500
/** Most pages of `IDS_MAX` rows that one call of `removeResolvedFailures` reads. */
const FAILURE_PAGES_MAX = 20

/**
 * Statements on the outbox of one database, outside of any transaction. Lists of ids are not empty, and have at most the events of one batch.
 *
 * Attempts and errors are in a table of their own, because adding a column would wait for prepared branches and block all
 * writers meanwhile. A row there outlives its event until `removeResolvedFailures` deletes it.
 */
export class EventStore {
  readonly sql: TableSql
  readonly events: EventSql
  readonly #database: TableDatabase
  /** By qualified name. */
  readonly #indexed = new Map<string, IndexedTable>()
  /** The id after which `removeResolvedFailures` continues. */
  #lastFailureId = ''

  constructor(database: TableDatabase) {
    this.sql = database.dialect.tables!
    this.events = EVENT_SQL[this.sql.dialect]
    this.#database = database
  }

  /** The qualified name of `fenbu_outbox_failure`, which is in the schema of `fenbu_outbox`. */
  get failureTable(): string {
    return `${this.nameOf('fenbu_outbox')}_failure`
  }

  nameOf(table: EventTableName): string {
    return tableIn(this.#database, table)
  }

  exists(name: string): Promise<boolean> {
    return withSession(this.#database, (session) => this.sql.exists(session, name))
  }

  query<Row>(text: string, values: readonly string[], signal?: AbortSignal): Promise<readonly Row[]> {
    return withSession(this.#database, (session) => this.sql.queryAlone<Row>(session, text, values), signal)
  }

  /** Runs statements of `events` on the table with this qualified name. */
  async withTable<Result>(
    name: string,
    action: (session: Session, table: IndexedTable) => Promise<Result>,
    signal?: AbortSignal,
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

  async postpone(
    table: EventTableName,
    ids: readonly string[],
    delayMs: number,
    signal?: AbortSignal,
  ): Promise<void> {
    const name = this.nameOf(table)
    await this.withTable(
      name,
      (session, indexed) => this.events.postpone(session, indexed, ids, delayMs),
      signal,
    )
  }

  /** Deletes from the table with this qualified name. */
  async remove(name: string, ids: readonly string[], signal?: AbortSignal): Promise<void> {
    await this.withTable(name, (session, indexed) => this.events.remove(session, indexed, ids), signal)
  }

  /** Those of the tables that have due events, of any topic. */
  async tablesWithDue(
    tables: readonly EventTableName[],
    signal: AbortSignal,
  ): Promise<readonly EventTableName[]> {
    // Without `order by`, the planner may scan the table for a first match.
    const columns = tables.map((table) => {
      const firsts = dueRangesSql(this.sql.nowMs).map(
        (isInRange) =>
          `(select due_ms from ${this.nameOf(table)} where ${isInRange} order by due_ms limit 1)`,
      )
      return `case when coalesce(${firsts}) is not null then 'yes' end as ${table}`
    })
    const [row] = await this.#queryByIndex<Record<EventTableName, unknown>>(`select ${columns}`, [], signal)
    return tables.filter((table) => row![table] !== null)
  }

  /** Those of the ids whose events are in none of the tables. The list may be empty. */
  async gone(
    tables: readonly EventTableName[],
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const gone = new Set(ids)
    for (const table of tables) {
      if (gone.size === 0) break
      const rows = await this.#find<IdRow>(this.nameOf(table), 'message_id', [...gone], signal)
      for (const row of rows) gone.delete(row.message_id)
    }
    return [...gone]
  }

  /** The recorded number of attempts, by id. */
  async attempts(ids: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    const columns = `message_id, ${this.events.asText('attempts')} as attempts`
    const rows = await this.#find<IdRow & { attempts: string }>(this.failureTable, columns, ids, signal)
    return new Map(rows.map((row) => [row.message_id, Number(row.attempts)]))
  }

  /** An existing row keeps its `since_ms`. */
  async recordFailures(failures: readonly Failure[], signal: AbortSignal): Promise<void> {
    // Sorted, so that two relays lock the rows in the same order.
    const sorted = failures.toSorted((a, b) => (a.id < b.id ? -1 : 1))
    const rows = sorted.map(
      ({ attempts, ageMs }, at) =>
        `($${2 * at + 1}, ${attempts}, $${2 * at + 2}, ${this.sql.nowMs} - ${ageMs})`,
    )
    const text = `insert into ${this.failureTable} (message_id, attempts, error, since_ms) values ${rows}
  ${this.sql.orUpdate('message_id', ['attempts', 'error'])}`
    await this.query(
      text,
      sorted.flatMap(({ id, error }) => [id, error]),
      signal,
    )
  }

  /** Checks a bounded number of failures, and deletes those whose events are gone. The next call checks the following ones. */
  async removeResolvedFailures(tables: readonly EventTableName[], signal: AbortSignal): Promise<void> {
    const text = `select message_id from ${this.failureTable} where message_id > $1 order by message_id limit ${IDS_MAX}`
    for (let page = 0; page < FAILURE_PAGES_MAX; page++) {
      const rows = await this.#queryByIndex<IdRow>(text, [this.#lastFailureId], signal)
      const ids = rows.map((row) => row.message_id)
      const gone = await this.gone(tables, ids, signal)
      if (gone.length > 0) await this.remove(this.failureTable, gone, signal)

      this.#lastFailureId = ids[IDS_MAX - 1] ?? ''
      if (ids.length < IDS_MAX) return
    }
  }

  /** One entry for each value of the column `topic`, including its prefix. */
  async backlog(
    table: EventTableName,
    hasFailures: boolean,
    signal: AbortSignal,
  ): Promise<readonly TopicBacklog[]> {
    const { source, ageMs } = this.eventsSql(table, hasFailures)
    const text = `select e.topic as topic, count(*) as events, max(${ageMs}) as age from ${source} group by e.topic`
    const rows = await this.query<{ topic: string; events: unknown; age: unknown }>(text, [], signal)
    return rows.map(({ topic, events, age }) => ({
      topic,
      events: Number(events),
      ageMs: Math.max(0, Number(age)),
    }))
  }

  /**
   * The events as `e`, with their failures as `f`, and the expression for an event's age. `due_ms` is the time of the insert
   * only until the first attempt; from then on the age counts from that attempt.
   */
  eventsSql(
    table: EventTableName,
    hasFailures: boolean,
  ): { readonly source: string; readonly ageMs: string } {
    const join = hasFailures ? ` left join ${this.failureTable} f on f.message_id = e.message_id` : ''
    const sinceMs = hasFailures ? 'coalesce(f.since_ms, e.due_ms)' : 'e.due_ms'
    return { source: `${this.nameOf(table)} e${join}`, ageMs: `${this.sql.nowMs} - ${sinceMs}` }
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

  #queryByIndex<Row>(text: string, values: readonly string[], signal: AbortSignal): Promise<readonly Row[]> {
    return withSession(this.#database, (session) => this.events.query<Row>(session, text, values), signal)
  }

  #find<Row>(
    name: string,
    columns: string,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly Row[]> {
    return this.withTable(
      name,
      (session, indexed) => this.events.find<Row>(session, indexed, columns, ids),
      signal,
    )
  }
}

/** `($1, $2, …)` for these values. */
export function listOf(values: readonly string[]): string {
  return `(${values.map((_, at) => `$${at + 1}`)})`
}

export function* chunksOf<Item>(items: readonly Item[], size: number = IDS_MAX): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size)
}
