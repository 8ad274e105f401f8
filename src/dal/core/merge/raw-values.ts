/**
 * A value before it is decoded: the server's text on PostgreSQL and MySQL (bytes for MySQL's binary types), the stored value
 * on SQLite. Merges work on these, because a `Date` or a `number` would lose digits.
 */
export type RawValue = string | number | bigint | Uint8Array | null
export type RawRow = readonly RawValue[]

/** The way in which the raw values of a result column compare. */
export type ValueType =
  | 'integer'
  | 'decimal'
  | 'double'
  /** Single precision: it can be compared, but a merged sum would be rounded differently. */
  | 'float'
  | 'text'
  /** Text whose trailing spaces do not count. */
  | 'padded-text'
  /** The raw values sort as they are: booleans, UUIDs, bytes, MySQL's dates. */
  | 'ordered'
  /** MySQL's BIT: a column has bytes of one length, but an expression may have decimal digits. */
  | 'bits'
  | 'timestamp'
  | 'enum'
  /** SQLite: each value has a type of its own. */
  | 'dynamic'
  | 'other'
