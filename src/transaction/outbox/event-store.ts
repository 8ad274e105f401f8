import { dueSql } from '../log/work-lease.ts'
import { withSession } from '../resource/operations.ts'
import type { TableDatabase } from '../resource/resource-manager.ts'
import { tableIn } from '../resource/table-names.ts'
import type { TableSql } from '../resource/tables.ts'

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

/** The columns of `fenbu_outbox_failure`. */
export function failureColumns({ types }: TableSql): string {
  return `message_id ${types.key} primary key, attempts bigint not null, error ${types.text} not null, since_ms bigint not null`
}

/**
 * Statements on the outbox of one database, outside of any transaction. Lists of ids have 1 to `IDS_MAX` entries.
 *
 * Attempts and errors are in a table of their own, because adding a column would wait for prepared branches and block all
 * writers meanwhile. A row there outlives its event until `removeResolvedFailures` deletes it.
 */
export class EventStore {
  readonly sql: TableSql
  readonly #database: TableDatabase

  constructor(database: TableDatabase) {
    this.sql = database.dialect.tables!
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

  postpone(
    table: EventTableName,
    ids: readonly string[],
    delayMs: number,
    signal?: AbortSignal,
  ): Promise<void> {
    const name = this.nameOf(table)
    return withSession(
      this.#database,
      (session) => this.sql.events.postpone(session, name, ids, delayMs),
      signal,
    )
  }

  /** Deletes from the table with this qualified name. */
  remove(name: string, ids: readonly string[], signal?: AbortSignal): Promise<void> {
    return withSession(this.#database, (session) => this.sql.events.remove(session, name, ids), signal)
  }

  /** Those of the tables that have due events, of any topic. */
  async tablesWithDue(
    tables: readonly EventTableName[],
    signal: AbortSignal,
  ): Promise<readonly EventTableName[]> {
    const columns = tables.map(
      (table) =>
        `case when exists (select 1 from ${this.nameOf(table)} where ${dueSql(this.sql.nowMs)}) then 'yes' end as ${table}`,
    )
    const [row] = await this.query<Record<EventTableName, unknown>>(`select ${columns}`, [], signal)
    return tables.filter((table) => row![table] !== null)
  }

  /** Those of the ids whose events are in the table. */
  async waiting(
    table: EventTableName,
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const text = `select message_id as id from ${this.nameOf(table)} where message_id in ${listOf(ids)}`
    return (await this.query<{ id: string }>(text, ids, signal)).map(({ id }) => id)
  }

  /** The recorded number of attempts, by id. */
  async attempts(ids: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    const text = `select message_id as id, attempts from ${this.failureTable} where message_id in ${listOf(ids)}`
    const rows = await this.query<{ id: string; attempts: unknown }>(text, ids, signal)
    return new Map(rows.map(({ id, attempts }) => [id, Number(attempts)]))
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

  /** Deletes a bounded number of the failures whose events are gone. True if more may be left. */
  async removeResolvedFailures(tables: readonly EventTableName[], signal: AbortSignal): Promise<boolean> {
    const isGone = tables.map(
      (table) => `not exists (select 1 from ${this.nameOf(table)} e where e.message_id = f.message_id)`,
    )
    const text = `select f.message_id as id from ${this.failureTable} f where ${isGone.join(' and ')} limit ${IDS_MAX}`
    const ids = (await this.query<{ id: string }>(text, [], signal)).map(({ id }) => id)
    if (ids.length > 0) await this.remove(this.failureTable, ids, signal)
    return ids.length === IDS_MAX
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
}

/** `($1, $2, …)` for these values. */
export function listOf(values: readonly string[]): string {
  return `(${values.map((_, at) => `$${at + 1}`)})`
}

export function* chunksOf<Item>(items: readonly Item[], size: number = IDS_MAX): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size)
}
