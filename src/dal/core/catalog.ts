/** The engines that can be sharded. `mysql` includes MariaDB. */
export type Flavor = 'postgres' | 'mysql' | 'sqlite'

/** The declared type of a column, as far as the planner needs it. */
export type ColumnKind =
  | 'integer'
  /** Text that is equal only if its bytes are, trailing spaces aside. */
  | 'text'
  /** Text under a collation that ignores case or accents. */
  | 'folded-text'
  | 'uuid'
  /** A date, or a timestamp without time zone. */
  | 'time'
  /** A timestamp that the server converts from the session's time zone. */
  | 'instant'
  | 'enum'
  /** A decimal, floating-point or boolean column. */
  | 'scalar'
  | 'other'

/**
 * The marks of a `uuid` column that is text to the engine: the end of its comment on MySQL, and the spelling of its type on
 * SQLite. Neither changes the type, so other readers of the column are not affected.
 */
export const MYSQL_UUID_COMMENT = 'lower-case uuid'
export const SQLITE_UUID_TYPE = 'Uuid'

export interface ColumnInfo {
  readonly name: string
  readonly kind: ColumnKind
  /** The type as the engine prints it. */
  readonly type: string
  /** Digits of a second to which the engine rounds a timestamp; undefined if it does not round. */
  readonly precision?: number | undefined
  /** MySQL: the offset in which the session reads and writes the text of a time. */
  readonly utcOffsetMs?: number
  /** MySQL: a `timestamp`, which the server converts from that offset. A `datetime` or `date` keeps its text. */
  readonly isStoredInUtc?: boolean
  /** MySQL: outside strict mode, the engine cuts a text or clamps an integer that does not fit. */
  readonly cutsToFit?: boolean
  /** PostgreSQL: the column has text that follows the locale of its database. */
  readonly hasDefaultCollation?: boolean
  /** MySQL: the character set of a text. `insert ignore` stores `?` for a character that it lacks. */
  readonly characterSet?: string | undefined
  /** Set for a `uuid` column that is text to the engine. One without the mark holds the spelling that it was given. */
  readonly uuid?: 'lower-case' | 'as-given' | undefined
  /** The default is a counter or a function call, and so differs between databases. */
  readonly hasVolatileDefault: boolean
  /** The default as the engine prints it. */
  readonly default?: string | undefined
  /** The column is a counter that also fills in for NULL, and on MySQL for 0. */
  readonly countsFor?: readonly (null | '0')[] | undefined
  /** The engine changes the column on each update, as with MySQL's `on update current_timestamp`. */
  readonly changesOnUpdate?: boolean
  /** The column is computed from others and cannot be written. */
  readonly isGenerated: boolean
  readonly isInPrimaryKey: boolean
}

/** The columns of configured tables, by logical table and column name. */
export type Catalog = ReadonlyMap<string, ReadonlyMap<string, ColumnInfo>>
