/** A gid with the steps of its saga, as JSON. */
export type SagaEntry = readonly [gid: string, steps: string]

/** The columns that an update returns. */
export interface Returned {
  readonly columns: string
  /** The attempt that the saga has after the update. */
  readonly attempt: number
}

/** The statements on `fenbu_saga` that differ between databases. Parameters are `$1`, `$2` and so on. */
export interface SagaTable {
  /** Expression for the current time, in whole ms since 1970. */
  readonly nowMs: string
  /** Condition for the sagas without a due time. It must use the index. */
  readonly isOpen: string
  /** The type to which a number is cast to become text. */
  readonly textType: string
  select: Query
  /** Returns the gids that were new. */
  insert(sagas: readonly SagaEntry[]): Promise<Set<string>>
  /**
   * Runs an update of the saga `$1`. Returns one row if it has changed that saga, and otherwise none. An update without `returned`
   * sets the steps to `$2`.
   */
  update<Row>(text: string, values: readonly unknown[], returned?: Returned): Promise<readonly Row[]>
  delete(gids: readonly string[]): Promise<unknown>
  /** Those of the gids that have a row. */
  existing(gids: readonly string[]): Promise<readonly { readonly gid: string }[]>
}

interface QueryHints {
  /** The name of a frequent statement, which is worth preparing. */
  readonly name?: string
  /** True for a statement on many rows. The statistics usually describe an almost empty log, which the planner would scan. */
  readonly byIndex?: boolean
}

export const BY_INDEX: QueryHints = { byIndex: true }

/** Runs one statement. */
export type Query = <Row>(
  text: string,
  values: readonly unknown[],
  hints?: QueryHints,
) => Promise<readonly Row[]>

/** The SQL that differs between PostgreSQL and SQLite. */
export interface SagaSql extends Pick<SagaTable, 'nowMs' | 'isOpen'> {
  /** Expression that each write returns, and that makes its commit synchronous. */
  readonly onDisk: string
  /** Table expression for the JSON object in `$1`, with the text columns `key` and `value`. */
  readonly entries: string
  /** The clauses after the table's name that find, by primary key, the sagas whose gids are keys of that object. */
  readonly listed: string
}

/** A saga without `decision` is open. `steps` is JSON. `due_ms` is the end of the work lease or of the retry delay. */
export const SAGA_COLUMNS = `gid text primary key, begun_ms bigint not null, steps text not null, decision text,
  attempt bigint not null default 0, due_ms bigint, problem text`

/** The table on PostgreSQL and SQLite, whose writes have `returning`. */
export function returningSagaTable(query: Query, sql: SagaSql): SagaTable {
  const { nowMs, isOpen, onDisk, entries, listed } = sql
  const listOf = (gids: readonly string[]): readonly string[] => [jsonOf(gids.map((gid) => [gid, '']))]
  return {
    nowMs,
    isOpen,
    textType: 'text',
    select: query,
    async insert(sagas) {
      const text = `insert into fenbu_saga (gid, steps, begun_ms) select key, value, ${nowMs} from ${entries} where true
      on conflict do nothing returning gid, ${onDisk}`
      const rows = await query<{ gid: string }>(text, [jsonOf(sagas)], { name: 'fenbu_add' })
      return new Set(rows.map(({ gid }) => gid))
    },
    update: (text, values, returned) =>
      query(`${text} returning ${returned?.columns ?? 'gid'}, ${onDisk}`, values),
    delete: (gids) => query(`delete from fenbu_saga ${listed}`, listOf(gids), BY_INDEX),
    existing: (gids) => query(`select gid from fenbu_saga ${listed}`, listOf(gids), BY_INDEX),
  }
}

/** Written by hand, because an object with new keys each time costs V8 a new hidden class for each. */
function jsonOf(sagas: readonly SagaEntry[]): string {
  return `{${sagas.map(([gid, steps]) => `${JSON.stringify(gid)}:${JSON.stringify(steps)}`)}}`
}
