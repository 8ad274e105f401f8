// Expressions for the database's clock. Leases and expiry times use it, so the clocks of the application's machines do not matter.
import type { SqlDialect } from '../platform/engines/index.ts'

/** The time in ms since 1970. It is constant within a statement, so a comparison can use an index. Tables store these texts as defaults. */
export const NOW_MS: Readonly<Record<SqlDialect, string>> = {
  // This is the start of the transaction.
  postgres: '(extract(epoch from now()) * 1000)::bigint',
  // This does not depend on the connection's time zone. It has no string literal: MySQL's catalog escapes the quotes in a
  // default, and Prisma cannot create a table from what it has read there.
  mysql: '(timestampdiff(microsecond, makedate(1970, 1), utc_timestamp(3)) div 1000)',
  sqlite: `cast((julianday('now') - 2440587.5) * 86400000 as integer)`,
}

/** MySQL: the start of the statement, in microseconds since 1970. */
export const MYSQL_NOW_US = 'timestampdiff(microsecond, makedate(1970, 1), utc_timestamp(6))'

// `date_part` computes in floating point, which is faster than the `numeric` of `extract`.

/** PostgreSQL: the start of the statement, so that a row counts as expired either everywhere in it or nowhere. */
export const STATEMENT_MS = "(date_part('epoch', statement_timestamp()) * 1000)::bigint"
export const STATEMENT_US = "(date_part('epoch', statement_timestamp()) * 1000000)::bigint"

/** PostgreSQL: the actual time, which includes any wait for row locks. */
export const CLOCK_MS = "(date_part('epoch', clock_timestamp()) * 1000)::bigint"
