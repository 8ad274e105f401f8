import type { Session } from './resource-manager.ts'

/** The longest text in a column of the type `key`: three of them fit into an index of every make. */
export const KEY_BYTES_MAX = 800

/**
 * Where the makes of database differ in what is said to tables of ours. They have in common: `$1`, `bigint`, and one
 * statement at a time. What takes a whole `Session` is done outside of any transaction, and waits for none of the
 * application that has added rows: that may be in doubt for long.
 */
export interface TableSql {
  /** Now, in milliseconds since 1970. */
  readonly nowMs: string
  /** Types of columns for texts, which are equal only if their bytes are. Only a `key` can be indexed. */
  readonly types: { readonly key: string; readonly text: string }
  /** The quoted schema in which this connection finds or would create the table; absent where there are no schemas. */
  schemaOf?(session: Session, name: string): Promise<string | undefined>
  /** Makes a table and its index unless it is there: an application that may not make tables finds it made. */
  createTable(session: Session, name: string, columns: string, index: string): Promise<void>
  /** Within a transaction: adds the rows whose keys are new, and returns them. Waits for others who add the same. */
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

/** `fenbu_outbox`. Its column `due_ms` says from when on an event may be sent. No list is empty. */
export interface EventTable {
  readonly columns: string
  /** The oldest events that are due. No lock is kept: nobody else gets them for `claimMs`, which `claimMsOf` gives. */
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
