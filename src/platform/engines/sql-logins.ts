// The errors with which PostgreSQL, MySQL and MariaDB refuse a login. `sql/connection/sql-errors.ts` knows all their other errors.

type LoginFault =
  | 'no-password'
  | 'wrong-password'
  | 'unchecked-password'
  | 'client-certificate'
  | 'tls-required'
  | 'tls-unsupported'

/** By `code: message`. The drivers' own errors have no code. */
const LOGIN_FAULTS: readonly (readonly [RegExp, LoginFault])[] = [
  // PostgreSQL
  [/^: SASL: .*client password must be a|^28000: no PostgreSQL user name/, 'no-password'],
  [/^28P01:|^28000: role .* does not exist/, 'wrong-password'],
  [/^28000: connection requires a valid client certificate/, 'client-certificate'],
  [/^: The server does not support SSL connections/, 'tls-unsupported'],
  // MySQL and MariaDB
  [/^ER_ACCESS_DENIED_ERROR:.*using password: NO/, 'no-password'],
  [/^ER_ACCESS_DENIED_(?:NO_PASSWORD_)?ERROR:/, 'wrong-password'],
  // MySQL asks for the password itself, which needs encryption, if its cache has no matching hash.
  [/^\w*: Server requested authentication using \w+, which needs the server's RSA/, 'unchecked-password'],
  [/^HANDSHAKE_NO_SSL_SUPPORT:/, 'tls-unsupported'],
  [/^\w*: Connections using insecure transport are prohibited/, 'tls-required'],
]

/** The reason for which PostgreSQL, MySQL or MariaDB has refused a login, if the error shows it. */
export function sqlLoginFaultOf(error: unknown): LoginFault | undefined {
  const { code = '', message }: LoginError = Object(error)
  return LOGIN_FAULTS.find(([pattern]) => pattern.test(`${code}: ${message}`))?.[1]
}

/**
 * The other refusals of a login, by `code: message`: a missing database, one that the user may not use, a user
 * that is locked or may not connect from this host, and a limit on connections. PgBouncer reports all as 08P01.
 */
const POSTGRES_LOGIN_REFUSALS =
  /^(?:28000|3D000|53300):|^42501: permission denied for database|^55000: database .* accepting connections|^08P01: .*(?:no such (?:database|user)|authentication failed|does not exist|not permitted to log in|no more connections|SSL required)/
/** The same by error number. MySQL has 3118 for a locked account, and MariaDB 4151. */
const MYSQL_LOGIN_REFUSALS: readonly unknown[] = [1040, 1044, 1049, 1129, 1130, 1203, 1226, 1862, 3118, 4151]

/** The code of a refused login that `sqlLoginFaultOf` does not know. */
export function sqlLoginRefusalOf(error: unknown): string | undefined {
  const { code, errno, message }: LoginError = Object(error)
  if (MYSQL_LOGIN_REFUSALS.includes(errno)) return String(errno)
  return POSTGRES_LOGIN_REFUSALS.test(`${code}: ${message}`) ? String(code) : undefined
}

interface LoginError {
  readonly message?: unknown
  readonly code?: unknown
  readonly errno?: unknown
}
