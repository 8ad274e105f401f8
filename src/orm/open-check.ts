// An ORM does not notice that the server has rolled its transaction back, and some send a statement even after their own
// ROLLBACK. Such a statement commits by itself. This file keeps fenbu's inserts from doing so.
import { classifySqlError, type SqlDialect, type SqlErrorKind } from '../engines/index.ts'
import { driverErrorOf } from './driver-error.ts'
import type { Orm, Query, Send } from './orm.ts'

/** The transaction had ended, and the statement had no effect. */
export class TransactionEnded extends Error {
  override readonly message = 'the transaction has ended'
}

/** Outside of a transaction MySQL drops a savepoint at once, so that its release fails. */
const SAVEPOINT = 'savepoint fenbu_open'
const RELEASE = 'release savepoint fenbu_open'
/** The first value of an insert, as `mysqlStatement` writes it. It is part of the primary key in each of fenbu's tables. */
const FIRST_VALUE = /_utf8mb4 x'\w*'/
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
export async function isOpen(dialect: SqlDialect, send: Send): Promise<boolean> {
  if (dialect === 'sqlite') return failsWith(dialect, 'in-transaction', send('begin'))
  // MySQL cannot prepare SAVEPOINT. The other statement is refused in a transaction, and changes nothing outside of one.
  if (await failsWith(dialect, 'not-preparable', send(SAVEPOINT)))
    return failsWith(dialect, 'in-transaction', send('set transaction read write'))
  return !(await failsWith(dialect, 'no-transaction', send(RELEASE)))
}

/**
 * Runs one of fenbu's inserts in the transaction that `query` belongs to, or fails with `TransactionEnded`. `onUnprotected` is
 * called if the client's protocol lets a ROLLBACK come between the check and the insert.
 */
export async function insertWhileOpen(
  orm: Orm,
  transaction: object,
  query: Query,
  [text, values]: Parameters<Query>,
  onUnprotected: () => void,
): ReturnType<Query> {
  if (orm.dialect === 'postgres')
    try {
      return await (orm.insertIn ? await orm.insertIn(transaction) : query)(text, values)
    } catch (error) {
      throw kindOf('postgres', error) === 'no-transaction' ? new TransactionEnded() : error
    }
  if (orm.noticesRollback) return query(text, values)
  const insert = (): ReturnType<Query> =>
    orm.dialect === 'mysql'
      ? insertInMysql(query, text, onUnprotected)
      : insertInSqlite(transaction, query, text)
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
 * key is null unless the statement before it has succeeded without changing a row. Nothing that ends the transaction can come
 * between the two. With the binary protocol the insert takes two round trips, and the check cannot be tied to it.
 */
async function insertInMysql(query: Query, text: string, onUnprotected: () => void): ReturnType<Query> {
  const send: Send = (statement) => query(statement, [])
  for (let attempt = 1; ; attempt++) {
    if (await failsWith('mysql', 'not-preparable', send(SAVEPOINT))) {
      onUnprotected()
      if (await isOpen('mysql', send)) return query(text, [])
      throw new TransactionEnded()
    }
    const [hasEnded, inserted] = await Promise.allSettled([
      failsWith('mysql', 'no-transaction', send(RELEASE)),
      query(text.replace(FIRST_VALUE, 'if(row_count() = 0, $&, null)'), []),
    ])
    if (hasEnded.status === 'rejected') throw hasEnded.reason
    if (hasEnded.value) throw new TransactionEnded()
    if (inserted.status === 'fulfilled') return inserted.value
    if (attempt === ATTEMPTS_MAX || kindOf('mysql', inserted.reason) !== 'null-value') throw inserted.reason
  }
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
