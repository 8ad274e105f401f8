// An ORM does not notice that the server has rolled its transaction back, and some send a statement even after their own
// ROLLBACK. Such a statement commits by itself. This file keeps fenbu's inserts from doing so.

import type { SqlDialect } from '../../platform/engines/index.ts'
import { classifySqlError, MYSQL_OR_IS_REPLAYED, type SqlErrorKind } from '../connection/index.ts'
import { driverErrorOf } from './driver-error.ts'
import type { Orm, Query, Send } from './orm.ts'
import { type Callback, ignoreRelease, overriding } from './proxy/callbacks.ts'
import { writeResultOf } from './write-result.ts'

/** The transaction had ended, and the statement had no effect. */
export class TransactionEnded extends Error {
  override readonly message = 'the transaction has ended'
}

/** MySQL: a statement that fails inside a transaction, and only there. The guard of an XA branch recognises it, and sends it unchanged. */
export const MYSQL_OPEN_CHECK = '/* fenbu */ set transaction read write'

const SAVEPOINT = 'savepoint fenbu_open'
const RELEASE = 'release savepoint fenbu_open'

/** The first value of an insert, as `mysqlStatement` writes it. It is part of the primary key in each of fenbu's tables. */
const FIRST_VALUE = /_utf8mb4 x'\w*'/
const FROM_QUERY = /\) select /
/** A second row, or a query in place of the rows. */
const SEVERAL_ROWS = /\),\(|\) select /
/** The values that make an insert fail. Without a strict `sql_mode`, one of several rows would store a null as an empty text. */
const REFUSED_VALUES = {
  oneRow: { value: 'null', error: 'null-value' },
  severalRows: { value: '(select null union all select null)', error: 'subquery-rows' },
} as const
/** Most attempts of an insert on MySQL. One is repeated if a statement of the application ran just before it. */
const ATTEMPTS_MAX = 20

/** By transaction: the last of its inserts that are in flight. */
const lastInserts = new WeakMap<object, Promise<unknown>>()
/** SQLite transactions in whose place `isOpen` has begun another. */
const replaced = new WeakSet<object>()

/**
 * Whether the connection is in a transaction. For MySQL and SQLite; PostgreSQL keeps a failed transaction open, and refuses
 * its statements. On SQLite a new transaction is open afterwards, which the ORM's ROLLBACK ends.
 */
export function isOpen(dialect: SqlDialect, send: Send): Promise<boolean> {
  // An open transaction refuses the statement and stays as it is. RELEASE SAVEPOINT would also remove later savepoints.
  return failsWith(dialect, 'in-transaction', send(dialect === 'sqlite' ? 'begin' : MYSQL_OPEN_CHECK))
}

/**
 * Like `isOpen` on MySQL, without SET TRANSACTION. Outside of a transaction a savepoint is forgotten at once. The two statements
 * are queued together, because the release would also remove a savepoint that the application sets between them.
 */
export async function hasOpenSavepoint(send: Send): Promise<boolean> {
  const isMissing = (): Promise<boolean> => failsWith('mysql', 'no-transaction', send(RELEASE))
  const [, wasMissing] = await Promise.all([send(SAVEPOINT), isMissing()])

  // The hooks of an ORM can reorder two statements.
  return !wasMissing || !(await isMissing())
}

/** A connection of `mysql2`. One with promises has the one with callbacks as its `connection`. */
interface MysqlConnection {
  readonly connection?: MysqlConnection
  readonly release?: unknown
  query(...values: unknown[]): { sql: string }
}

/**
 * The same connection of `mysql2`, whose `query` fails with a missing savepoint outside of a transaction. Undefined for the
 * connection of a transaction that fenbu has begun, whose guard refuses statements after its end.
 *
 * Each statement is queued directly behind the savepoint and its release, so no ROLLBACK can come between them. The driver reports
 * an error before it sends its next command, which is then replaced. A condition in the statement itself would prove nothing,
 * because outside of a transaction a proxy may send each statement to another session.
 */
export function behindSavepoint(given: object): object | undefined {
  const connection = given as MysqlConnection
  if (connection.release === ignoreRelease) return undefined
  if (connection.connection) {
    const beneath = behindSavepoint(connection.connection)
    return beneath && overriding(connection, { connection: beneath })
  }

  const query: MysqlConnection['query'] = (...values) => {
    let command: { sql: string } | undefined
    const cancelOnError: Callback = (error) => {
      if (error && command) command.sql = RELEASE
    }
    // If the savepoint fails, so does its release.
    connection.query(SAVEPOINT, () => {})
    connection.query(RELEASE, cancelOnError)
    command = connection.query(...values)
    return command
  }
  return overriding(connection, { query })
}

/**
 * Whether the client prepares each statement, which MySQL cannot do for SHOW ERRORS. An insert then takes two round trips, so
 * `insertWhileOpen` cannot tie its check to it. MariaDB prepares every statement, and its driver sends both parts at once.
 */
export function usesBinaryProtocol(send: Send): Promise<boolean> {
  return send('show errors limit 0').then(
    () => false,
    // A proxy may not know the statement.
    (error) => kindOf('mysql', error) === 'not-preparable',
  )
}

/**
 * Runs one of fenbu's inserts in the transaction that `query` belongs to, or fails with `TransactionEnded`. With `usesSavepoint`,
 * MySQL gets no SET TRANSACTION.
 */
export async function insertWhileOpen(
  orm: Orm,
  transaction: object,
  query: Query,
  [text, values]: Parameters<Query>,
  usesSavepoint: boolean,
): ReturnType<Query> {
  if (orm.dialect === 'postgres')
    try {
      return await ((orm.insertIn && (await orm.insertIn(transaction))) ?? query)(text, values)
    } catch (error) {
      throw kindOf('postgres', error) === 'no-transaction' ? new TransactionEnded() : error
    }
  if (orm.noticesRollback) return query(text, values)
  const insert = (): ReturnType<Query> => {
    if (orm.dialect === 'sqlite') return insertInSqlite(transaction, query, text)
    return usesSavepoint ? insertBehindProxy(orm, transaction, query, text) : insertInMysql(query, text)
  }
  // After the end of the transaction, the connection may soon be in another one.
  const unlessEnded = (error: unknown): ReturnType<Query> =>
    error instanceof TransactionEnded ? Promise.reject(error) : insert()
  const done = lastInserts.get(transaction)?.then(insert, unlessEnded) ?? insert()
  lastInserts.set(transaction, done)
  try {
    return await done
  } finally {
    if (lastInserts.get(transaction) === done) lastInserts.delete(transaction)
  }
}

/**
 * MySQL has no expression that shows an open transaction. The insert is therefore queued directly behind the check, and its
 * key is null unless the statement before it has failed, as the check does in a transaction: `row_count()` is -1 then, and 0
 * after a check that succeeds or a ROLLBACK. Without `autocommit`, the insert may itself begin the transaction.
 */
async function insertInMysql(query: Query, text: string): ReturnType<Query> {
  const send: Send = (statement) => query(statement, [])
  const refused = SEVERAL_ROWS.test(text) ? REFUSED_VALUES.severalRows : REFUSED_VALUES.oneRow
  const guarded = text.replace(
    FIRST_VALUE,
    `if(row_count() < 0 or not @@autocommit ${MYSQL_OR_IS_REPLAYED}, $&, ${refused.value})`,
  )
  for (let attempt = 1; ; attempt++) {
    const [wasOpen, inserted] = await Promise.allSettled([isOpen('mysql', send), query(guarded, [])])
    if (wasOpen.status === 'rejected') throw wasOpen.reason
    if (inserted.status === 'fulfilled') {
      // A query that selects no row does not evaluate the key.
      if (!wasOpen.value && FROM_QUERY.test(text) && writeResultOf(inserted.value)?.count === 0)
        throw new TransactionEnded()
      return inserted.value
    }
    if (kindOf('mysql', inserted.reason) !== refused.error) throw inserted.reason
    if (!wasOpen.value) throw new TransactionEnded()
    if (attempt === ATTEMPTS_MAX) throw inserted.reason
  }
}

async function insertBehindProxy(
  orm: Orm,
  transaction: object,
  query: Query,
  text: string,
): ReturnType<Query> {
  const checked = await orm.insertIn?.(transaction)
  if (checked)
    return checked(text, []).catch((error) => {
      throw kindOf('mysql', error) === 'no-transaction' ? new TransactionEnded() : error
    })

  // The client, or the guard, refuses the insert if the application ends the transaction after this check.
  if (!(await hasOpenSavepoint((statement) => query(statement, [])))) throw new TransactionEnded()
  return query(text, [])
}

async function insertInSqlite(transaction: object, query: Query, text: string): ReturnType<Query> {
  if (!replaced.has(transaction) && (await isOpen('sqlite', (statement) => query(statement, []))))
    return query(text, [])
  replaced.add(transaction)
  throw new TransactionEnded()
}

/** False if the statement succeeds. Other errors are passed on. */
function failsWith(dialect: SqlDialect, kind: SqlErrorKind, sent: Promise<unknown>): Promise<boolean> {
  return sent.then(
    () => false,
    (error) => kindOf(dialect, error) === kind || Promise.reject(error),
  )
}

function kindOf(dialect: SqlDialect, error: unknown): SqlErrorKind {
  return classifySqlError(dialect, driverErrorOf(error))
}
