// The only file that knows the error codes of SQL databases and their drivers, apart from those of a refused login
// (`platform/engines/sql-logins.ts`). Each module maps the kinds to its own error codes and retries.
import type { SqlDialect } from '../../platform/engines/index.ts'

export type SqlErrorKind =
  | 'deadlock'
  /** A concurrent transaction changed what this one read. */
  | 'serialization'
  /** A lock was not granted in time, or at once with NOWAIT. On SQLite, the database is busy. */
  | 'lock-timeout'
  /** The statement passed its time limit or was cancelled. */
  | 'cancelled'
  | 'duplicate-key'
  | 'foreign-key'
  | 'missing-table'
  | 'missing-privilege'
  /** PostgreSQL: the server or a proxy does not have the feature. */
  | 'not-supported'
  /** The server or the transaction is read-only, as on a standby or a demoted primary. */
  | 'read-only'
  /** The connection is unusable. `isSqlRefusal` decides whether the statement may have run. */
  | 'connection-lost'
  /** The statement needs an open transaction. On MySQL, its savepoint does not exist. */
  | 'no-transaction'
  /** The statement is not allowed while a transaction is open. */
  | 'in-transaction'
  // PostgreSQL
  | 'transaction-aborted'
  /** No such setting, or no such prepared transaction. */
  | 'undefined-object'
  | 'invalid-parameter'
  | 'division-by-zero'
  /** A prepared statement is missing or exists already, as when a pooler switches server connections. */
  | 'statement-name'
  // MySQL and MariaDB
  | 'lock-table-full'
  /** Null for a column that is NOT NULL. */
  | 'null-value'
  | 'no-database'
  /** The binary protocol does not support the statement. */
  | 'not-preparable'
  /** A scalar subquery returned several rows. */
  | 'subquery-rows'
  | 'unknown-xid'
  | 'duplicate-xid'
  /** XAER_RMERR. MySQL also gives it for XA RECOVER without the privilege. */
  | 'xa-failed'
  // SQLite
  | 'disk-full'
  | 'io-error'
  /** The file is corrupt, or is not a database. */
  | 'corrupt'
  | 'other'

/** The kind of a driver's error. Unwrap the error of an ORM or of fenbu first. Any other value is `other`. */
export function classifySqlError(dialect: SqlDialect | 'mssql', error: unknown): SqlErrorKind {
  return CLASSIFIERS[dialect](Object(error)) ?? 'other'
}

/** True if the database reported that the statement failed, so that it certainly did not commit. */
export function isSqlRefusal(dialect: SqlDialect, error: unknown): boolean {
  const fields: DriverError = Object(error)
  const { code, errno, sqlState } = fields
  switch (dialect) {
    case 'postgres':
      return SQLSTATE.test(String(code)) && !POSTGRES_IN_DOUBT.test(String(code))
    case 'mysql':
      return sqlState !== undefined && Number(errno) < MARIADB_CLIENT_MIN && !MYSQL_IN_DOUBT.includes(errno)
    case 'sqlite':
      return /^SQLITE_(?!IOERR)/.test(sqliteResultOf(fields))
  }
}

/** True for the `lock-timeout` that MySQL gives for NOWAIT. It fails only the statement, whatever the server's settings. */
export function isMysqlNowait(error: unknown): boolean {
  return Object(error).errno === 3572
}

/** True if a table or a schema cannot be created or used for lack of a privilege. A refused login does not count. */
export function isDeniedObject(error: unknown): boolean {
  const { code, errno }: DriverError = Object(error)
  // ER_TABLEACCESS_DENIED_ERROR and ER_COLUMNACCESS_DENIED_ERROR.
  // PostgreSQL gives invalid_schema_name if the role may use no schema of its `search_path`.
  return (
    errno === 1142 ||
    errno === 1143 ||
    code === '3F000' ||
    classifySqlError('postgres', error) === 'missing-privilege'
  )
}

/** The error with which a read-only MySQL server would refuse an account that is not exempt: ER_READ_ONLY_MODE. */
export function mysqlReadOnlyError(message: string): Error {
  return sqlErrorFromCode('1836', message, undefined)
}

/** An error with the codes of a MySQL driver's error, and another message. */
export function withMysqlMessage(error: unknown, message: string): Error {
  const { code, errno, sqlState }: DriverError = Object(error)
  return Object.assign(new Error(message), { code, errno, sqlState })
}

/** True if `pg` has given up at its `query_timeout`. The statement is still running, or was never sent. */
export function isPgQueryTimeout(error: unknown): boolean {
  return /Query read timeout/.test(String(Object(error).message))
}

/** True for the errors that a prepared statement of PostgreSQL can give after a change of its tables or `discard all`. */
export function mayBeStaleStatement(error: unknown): boolean {
  return /^(?:0A|22|26|42)/.test(String(Object(error).code))
}

/** True if PostgreSQL found that a table, a type or a schema exists already. */
export function isPgDuplicateObject(error: unknown): boolean {
  return ['42P07', '42710', '42P06'].includes(Object(error).code)
}

/** True if PostgreSQL cannot run the statement in a transaction: `active_sql_transaction` or `invalid_transaction_termination`. */
export function needsPgAutocommit(error: unknown): boolean {
  return ['25001', '2D000'].includes(Object(error).code)
}

/** True if the parts of a UNION have different columns. MySQL's ER_WRONG_NUMBER_OF_COLUMNS_IN_SELECT does not name the UNION. */
export function isUnionMismatch(error: unknown): boolean {
  return Object(error).errno === 1222 || /\bUNION\b/.test(Object(error).message)
}

/** True for an error of the operating system that a MySQL driver passes on. These have negative numbers. */
export function isSocketError(error: unknown): boolean {
  return Number(Object(error).errno) < 0
}

/** True if a database or PgBouncer has refused a connection because the server or the user has too many. */
export function isConnectionLimit(error: unknown): boolean {
  const { code, errno, message }: DriverError = Object(error)
  // MySQL has one number for all limits of an account.
  if (errno === 1226) return /max_user_connections/.test(String(message))
  return (
    errno === 1040 || errno === 1203 || /^53300:|^08P01: .*no more connections/.test(`${code}: ${message}`)
  )
}

/** Rebuilds a driver's error from its code and message, which is all that some ORMs keep. */
export function sqlErrorFromCode(code: string, message: string | undefined, cause: unknown): Error {
  // An SQLSTATE has five characters; error numbers of MySQL have four digits.
  const fields = /^\d{4}$/.test(code) ? { errno: Number(code), sqlState: 'HY000' } : {}
  // Prisma's adapter for libsql gives the number of SQLite's result code.
  const ofSqlite = /^\d{1,3}$/.test(code) && { errcode: Number(code) }
  return Object.assign(new Error(message, { cause }), { code }, fields, ofSqlite)
}

interface DriverError {
  readonly message?: unknown
  readonly code?: unknown
  /** `pg` */
  readonly severity?: unknown
  /** `mysql2` and `mariadb` */
  readonly errno?: unknown
  readonly sqlState?: unknown
  readonly fatal?: unknown
  /** `node:sqlite` */
  readonly errcode?: unknown
  /** `tedious` */
  readonly number?: unknown
}

const NETWORK_ERROR = /^(?:ECONNRESET|ECONNABORTED|EPIPE|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|ERR_STREAM_\w+)$/

/** Every SQLSTATE contains a digit; socket errors such as EPIPE do not. */
const SQLSTATE = /^(?=.*\d)[0-9A-Z]{5}$/
/**
 * Connection exceptions, shutdowns and `statement_completion_unknown`. This includes 08P01, which PgBouncer gives when
 * it loses the server during a statement.
 */
const POSTGRES_IN_DOUBT = /^(?:08|57P|40003)/
/** Without 08P01, which the server also gives for a wrong number of parameters. 25P03 ends an idle transaction. */
const POSTGRES_LOST = /^(?:08(?!P01)|57P|25P03)/

/** PostgreSQL manual, appendix A. */
const POSTGRES = kindsOf([
  ['22012', 'division-by-zero'],
  ['22023', 'invalid-parameter'],
  ['23001', 'foreign-key'], // restrict_violation
  ['23503', 'foreign-key'],
  ['23505', 'duplicate-key'],
  ['25006', 'read-only'],
  ['25P01', 'no-transaction'],
  ['25P02', 'transaction-aborted'],
  ['26000', 'statement-name'], // invalid_sql_statement_name
  ['40001', 'serialization'],
  ['40P01', 'deadlock'],
  ['42501', 'missing-privilege'], // insufficient_privilege
  ['0A000', 'not-supported'], // feature_not_supported
  ['42704', 'undefined-object'],
  ['42P01', 'missing-table'],
  ['42P05', 'statement-name'], // duplicate_prepared_statement
  ['55P03', 'lock-timeout'], // lock_not_available
  ['57014', 'cancelled'],
])

const MYSQL = kindsOf([
  [1020, 'serialization'], // ER_CHECKREAD: MariaDB with innodb_snapshot_isolation
  [1046, 'no-database'], // ER_NO_DB_ERROR
  [1048, 'null-value'], // ER_BAD_NULL_ERROR
  [1053, 'connection-lost'], // ER_SERVER_SHUTDOWN
  [1062, 'duplicate-key'], // ER_DUP_ENTRY
  [1146, 'missing-table'], // ER_NO_SUCH_TABLE
  [1205, 'lock-timeout'], // ER_LOCK_WAIT_TIMEOUT
  [1206, 'lock-table-full'], // ER_LOCK_TABLE_FULL
  [1213, 'deadlock'], // ER_LOCK_DEADLOCK
  [1216, 'foreign-key'], // ER_NO_REFERENCED_ROW
  [1217, 'foreign-key'], // ER_ROW_IS_REFERENCED
  [1227, 'missing-privilege'], // ER_SPECIFIC_ACCESS_DENIED_ERROR
  [1242, 'subquery-rows'], // ER_SUBQUERY_NO_1_ROW
  [1295, 'not-preparable'], // ER_UNSUPPORTED_PS
  [1317, 'cancelled'], // ER_QUERY_INTERRUPTED
  [1397, 'unknown-xid'], // ER_XAER_NOTA
  [1401, 'xa-failed'], // ER_XAER_RMERR
  [1440, 'duplicate-xid'], // ER_XAER_DUPID
  [1451, 'foreign-key'], // ER_ROW_IS_REFERENCED_2
  [1452, 'foreign-key'], // ER_NO_REFERENCED_ROW_2
  [1568, 'in-transaction'], // ER_CANT_CHANGE_TX_CHARACTERISTICS
  [1586, 'duplicate-key'], // ER_DUP_ENTRY_WITH_KEY_NAME
  [1614, 'deadlock'], // ER_XA_RBDEADLOCK
  [1792, 'read-only'], // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
  [1836, 'read-only'], // ER_READ_ONLY_MODE
  [1927, 'connection-lost'], // ER_CONNECTION_KILLED: MariaDB
  [1969, 'cancelled'], // ER_STATEMENT_TIMEOUT: MariaDB
  [3024, 'cancelled'], // ER_QUERY_TIMEOUT: MySQL
  [3169, 'connection-lost'], // ER_SESSION_WAS_KILLED: MySQL
  [3572, 'lock-timeout'], // ER_LOCK_NOWAIT: MySQL
  [4031, 'connection-lost'], // ER_CLIENT_INTERACTION_TIMEOUT: MySQL
])
/** ER_OPTION_PREVENTS_STATEMENT. Only its message names the option. */
const MYSQL_OPTION_PREVENTS = 1290
/** ER_SP_DOES_NOT_EXIST. Only its message tells a savepoint from a routine. */
const MYSQL_DOES_NOT_EXIST = 1305
/** A shutdown or KILL can interrupt a statement after it has committed. */
const MYSQL_IN_DOUBT: readonly unknown[] = [1053, 1317, 1927, 3169]
/** The `mariadb` driver gives its own errors, such as a closed socket, an SQLSTATE and a number from here on. */
const MARIADB_CLIENT_MIN = 45_000

const MSSQL = kindsOf([
  [596, 'connection-lost'], // the session is in the kill state
  [1205, 'deadlock'],
  [1222, 'lock-timeout'],
  [2601, 'duplicate-key'], // unique index
  [2627, 'duplicate-key'], // unique constraint
  [3960, 'serialization'], // update conflict under snapshot isolation
  ['ECLOSE', 'connection-lost'],
  ['EINVALIDSTATE', 'connection-lost'],
  ['ESOCKET', 'connection-lost'],
  ['ETIMEOUT', 'cancelled'],
])
/** A conflict with a check constraint or a foreign key. Only its message names which. */
const MSSQL_CONSTRAINT_CONFLICT = 547

/** The primary result codes that have a kind. */
const SQLITE_RESULTS: Readonly<Record<number, string>> = {
  5: 'SQLITE_BUSY',
  8: 'SQLITE_READONLY',
  10: 'SQLITE_IOERR',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  26: 'SQLITE_NOTADB',
}
const SQLITE = kindsOf([
  ['SQLITE_BUSY', 'lock-timeout'],
  ['SQLITE_READONLY', 'read-only'],
  ['SQLITE_IOERR', 'io-error'],
  ['SQLITE_CORRUPT', 'corrupt'],
  ['SQLITE_FULL', 'disk-full'],
  ['SQLITE_NOTADB', 'corrupt'],
])

const CLASSIFIERS: Record<SqlDialect | 'mssql', (error: DriverError) => SqlErrorKind | undefined> = {
  postgres({ code, message, severity }) {
    const isLost =
      code === undefined
        ? /^Connection terminated|is not queryable$/.test(String(message))
        : NETWORK_ERROR.test(String(code)) || POSTGRES_LOST.test(String(code))
    return isLost || severity === 'FATAL' ? 'connection-lost' : POSTGRES.get(code)
  },

  mysql({ code, errno, fatal, message }) {
    if (fatal || NETWORK_ERROR.test(String(code)) || /connection is in closed state$/.test(String(message)))
      return 'connection-lost'
    if (errno === MYSQL_DOES_NOT_EXIST && /SAVEPOINT/.test(String(message))) return 'no-transaction'
    return errno === MYSQL_OPTION_PREVENTS && /read[-_]only/.test(String(message))
      ? 'read-only'
      : MYSQL.get(errno)
  },

  /** The drivers differ in their extended codes, but all pass on SQLite's messages, some after a prefix. */
  sqlite(error) {
    const message = String(error.message)
    if (/^(?:\w+: )*UNIQUE constraint failed/.test(message)) return 'duplicate-key'
    if (/^(?:\w+: )*FOREIGN KEY constraint failed/.test(message)) return 'foreign-key'
    // Knex puts the statement before the message.
    if (/^(?:\w+: )*no such table: | - (?:\w+: )*no such table: [\w.]+$/.test(message)) return 'missing-table'
    if (/cannot start a transaction within a transaction$/.test(message)) return 'in-transaction'
    return SQLITE.get(sqliteResultOf(error))
  },

  mssql({ number, code, message }) {
    return number === MSSQL_CONSTRAINT_CONFLICT && /FOREIGN KEY|REFERENCE/.test(String(message))
      ? 'foreign-key'
      : MSSQL.get(number ?? code)
  },
}

/** The name of the primary result code. `node:sqlite` gives a number, whose lowest byte is that code. */
function sqliteResultOf({ code, errcode }: DriverError): string {
  if (typeof errcode === 'number') return SQLITE_RESULTS[errcode & 0xff] ?? `SQLITE_${errcode}`
  return /^SQLITE_[^_]+/.exec(String(code))?.[0] ?? ''
}

function kindsOf(entries: readonly [string | number, SqlErrorKind][]): ReadonlyMap<unknown, SqlErrorKind> {
  return new Map(entries)
}

/**
 * Repeats work that a conflict has rolled back. `backOff` gets each error and the number of earlier retries. It returns the wait
 * before the next attempt, or undefined to let the error through.
 */
export async function retryConflicts<Result>(
  work: () => Result | Promise<Result>,
  backOff: (error: unknown, retries: number) => Promise<void> | undefined,
): Promise<Result> {
  for (let retries = 0; ; retries++) {
    try {
      return await work()
    } catch (error) {
      const waiting = backOff(error, retries)
      if (waiting === undefined) throw error
      await waiting
    }
  }
}
