import type { Session } from './session.ts'

/** Longest value of a `key` column, in bytes. Three of them fit into an index in every dialect. */
export const KEY_BYTES_MAX = 800

/**
 * The dialect's SQL for fenbu's own tables. All dialects accept `$1`, `bigint` and one statement at a time. Methods
 * that take a whole `Session` run outside of any transaction, and never wait for a branch that has inserted rows, since
 * that may stay in doubt for a long time.
 */
export interface TableSql {
  /** Expression for the current time, in ms since 1970. */
  readonly nowMs: string
  /** Column types for strings that are compared bytewise. Only a `key` can be indexed. */
  readonly types: { readonly key: string; readonly text: string }
  /** The quoted schema in which this connection finds or would create the table; absent where there are no schemas. */
  schemaOf?(session: Session, name: string): Promise<string | undefined>
  /** Creates a table and its index if absent. A role without the right to create tables can use an existing one. */
  createTable(session: Session, name: string, columns: string, index: string): Promise<void>
  /**
   * Inserts the rows whose keys are new, within a transaction, and returns them. Waits for concurrent inserts of a key.
   */
  insertIfAbsent<Row extends object>(
    session: Pick<Session, 'query'>,
    table: string,
    rows: readonly Row[],
  ): Promise<readonly Row[]>
  /** `key` names the columns of the primary key. */
  removeWhere(session: Session, table: string, key: readonly string[], condition: string): Promise<void>
  readonly events: EventTable
}

export interface EventRow {
  readonly message_id: string
  readonly topic: string
  /** As JSON. */
  readonly event: string
}

/** The table `fenbu_outbox`. An event may be published from its `due_ms` on. Array arguments are never empty. */
export interface EventTable {
  readonly columns: string
  /** Takes a work lease on the oldest due events. No row lock is kept. */
  leaseDue(
    session: Session,
    table: string,
    topics: readonly string[],
    limit: number,
    workLeaseMs: number,
  ): Promise<readonly EventRow[]>
  postpone(session: Session, table: string, messageIds: readonly string[], delayMs: number): Promise<void>
  remove(session: Session, table: string, messageIds: readonly string[]): Promise<void>
}
