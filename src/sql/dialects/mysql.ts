import { NOW_MS } from '../clock.ts'
import { classifySqlError, MYSQL_IS_READ_ONLY, mysqlReadOnlyError } from '../connection/index.ts'
import type { Session, StatementSession } from '../session.ts'
import { inOwnTransaction, onPrimary } from './mysql-queries.ts'
import { isExpiredSql, KEY_BYTES_MAX, type TableSql } from './table-sql.ts'

/** Most rows that one statement deletes. */
const REMOVED_MAX = 200
/** Room for the text of an insert without its values, in bytes. */
const STATEMENT_BYTES = 1_024

/** Binary, because no collation common to MariaDB and MySQL distinguishes `a` from both `A` and `a `. */
const TYPES = { key: `varbinary(${KEY_BYTES_MAX})`, text: 'longblob' }
/**
 * InnoDB locks every row and gap that a write scans, and tends to scan small tables in full. Rows are therefore found
 * by a non-locking read, and changed by primary key.
 */
export const BY_KEY = 'force index (primary)'

/** With `sql_safe_updates`, MariaDB refuses a delete that joins a derived table. MySQL skips the comment. */
const WITHOUT_SAFE_UPDATES = '/*M! set statement sql_safe_updates = 0 for */'
/** MariaDB 10.5 cannot skip locked rows, and waits for them. */
export const UNLOCKED = 'for update /*M!100600 skip locked */ /*!80001 skip locked */'

/** SQL for fenbu's own tables in MariaDB and MySQL. */
export const mysqlTables: TableSql = {
  dialect: 'mysql',
  nowMs: NOW_MS.mysql,
  types: TYPES,
  // The insert holds this lock already.
  readsLatest: ' lock in share mode',
  queryAlone: inOwnTransaction,
  onPrimary,

  /** The two servers spell a derived table of `values` differently. */
  givenRows([first = [], ...others], condition) {
    const rows = [first.map((value, at) => `${value} as column${at + 1}`), ...others]
    return `(${rows.map((row) => `select ${row}`).join(' union all ')}) as given where ${condition} limit ${rows.length}`
  },

  async schemasOf(session, names) {
    const [{ name }] = (await session.query<{ name: string | null }>('select database() as name')) as [
      { name: string | null },
    ]
    return names.map(() => (name === null ? undefined : `\`${name.replaceAll('`', '``')}\``))
  },

  /** Values are sent in hexadecimal, and the server closes the connection after a statement above its limit. */
  async valueBytesMax(session) {
    // ProxySQL stops sharing a connection after a statement with `@`.
    const [row = {}] = await session.query<object>(
      session.avoidsSettings
        ? `show variables like 'max_allowed_packet'`
        : 'select concat(@@max_allowed_packet) as bytes',
    )
    return Math.floor((Number(Object.values(row).at(-1)) - STATEMENT_BYTES) / 2)
  },

  checkWritable: (session, table) =>
    session.onConnection?.((one) => checkWritable(one, table)) ?? checkWritable(session, table),

  exists,

  /** `insert ignore` hides other errors too, and the row count of `on duplicate key` depends on a connection flag. */
  async insertIfAbsent(session, table, rows) {
    // Usually all rows are new. In the application's transaction, `insertWhileOpen` refuses an insert by a null
    // key, which outside of strict mode is an error only for a single row.
    if (session.isOwn && rows.length > 1 && (await insertAll(session, table, rows))) return rows

    const added = []
    for (const row of rows) if (await insertAll(session, table, [row])) added.push(row)
    return added
  },

  /**
   * Skips locked rows. A transaction locks each row that its inserts find, so a sweep that waited for one row while it held
   * another would deadlock with it.
   */
  async removeExpired(session, table, expiry) {
    const { key } = expiry
    const isExpired = isExpiredSql(expiry)
    const rows = await findBatch(session, table, key, isExpired)
    if (rows.length === 0) return false
    // The limit keeps the server from merging this query into the delete.
    const unlocked = `select ${key.map((name) => `wanted_${name}`)} from ${joined(table, key, listOf(key, rows))}
      where ${isExpired} limit ${rows.length} ${UNLOCKED}`
    await remove(session, table, key, unlocked, rows)
    if (rows.length < REMOVED_MAX) return false
    // A batch of locked rows must not be repeated without a pause.
    const last = rows.slice(-1)
    const left = `select 1 as found from ${joined(table, key, listOf(key, last))} where ${isExpired}`
    return (await inOwnTransaction(session, left, last.flat())).length === 0
  },
}

/** False if one of the keys exists. The statement has then inserted no row. */
async function insertAll(
  session: Pick<Session, 'query'>,
  table: string,
  rows: readonly object[],
): Promise<boolean> {
  const tuples = rows.map((_, at) => `$${at + 1}`)
  try {
    await session.query(
      `insert into ${table} (${Object.keys(rows[0] ?? {})}) values ${tuples}`,
      rows.map(Object.values),
    )
    return true
  } catch (error) {
    if (classifySqlError('mysql', error) !== 'duplicate-key') throw error
    return false
  }
}

/**
 * A read-only server refuses a locking read, also of no row. It exempts privileged accounts, so the setting is read too.
 * The read must not wait for the table lock of a backup. NOWAIT prevents that on MariaDB, and the hint on MySQL.
 */
async function checkWritable(session: StatementSession, table: string): Promise<void> {
  const isReadOnly = session.avoidsSettings ? 'false' : MYSQL_IS_READ_ONLY
  const locking = `select if(${isReadOnly}, 'yes', null) as is_read_only, count(*) as found from ${table} where 1 = 0 limit 1 for update nowait`
  const text = onPrimary(locking).replace('select', 'select /*+ set_var(lock_wait_timeout = 1) */')
  const [row] = await inOwnTransaction<{ is_read_only: string | null }>(session, text)
  if (row?.is_read_only) throw mysqlReadOnlyError('the server has the setting read_only')
}

async function exists(session: Session, table: string): Promise<boolean> {
  try {
    await inOwnTransaction(session, `select 1 from ${table} limit 0`)
    return true
  } catch (error) {
    if (classifySqlError('mysql', error) !== 'missing-table') throw error
    return false
  }
}

/** Deletes a bounded number of the rows that meet `condition`, and that nobody updates. True if more may be left. */
export async function removeBatch(
  session: Session,
  table: string,
  key: readonly string[],
  condition: string,
): Promise<boolean> {
  const rows = await findBatch(session, table, key, condition)
  if (rows.length > 0) await remove(session, table, key, listOf(key, rows), rows)
  return rows.length === REMOVED_MAX
}

/** Deletes rows by a primary key of one column. */
export function removeByKeys(
  session: Session,
  table: string,
  column: string,
  keys: readonly string[],
): Promise<void> {
  const rows = keys.map((key) => [key])
  return remove(session, table, [column], listOf([column], rows), rows)
}

/** Primary keys, each as the values of its columns. */
type Keys = readonly (readonly unknown[])[]

async function findBatch(
  session: Session,
  table: string,
  key: readonly string[],
  condition: string,
): Promise<Keys> {
  const text = `select ${key} from ${table} where ${condition} limit ${REMOVED_MAX}`
  return (await inOwnTransaction<object>(session, text)).map(Object.values)
}

/** Deletes the rows whose keys the query `wanted` returns. `rows` are its parameters. */
async function remove(
  session: Session,
  table: string,
  key: readonly string[],
  wanted: string,
  rows: Keys,
): Promise<void> {
  const text = `${WITHOUT_SAFE_UPDATES} delete ${table} from ${joined(table, key, wanted)}`
  await inOwnTransaction(session, text, rows.flat())
}

/** A query that returns the keys, which it takes as parameters. */
function listOf(key: readonly string[], rows: Keys): string {
  return rows
    .map((_, row) => `select ${key.map((name, at) => `$${row * key.length + at + 1} as wanted_${name}`)}`)
    .join(' union all ')
}

/** Uses a join, because for `delete … where key in (…)` MariaDB scans the whole table despite the index hint. */
function joined(table: string, key: readonly string[], wanted: string): string {
  const isWanted = key.map((name) => `${name} = wanted_${name}`).join(' and ')
  return `(${wanted}) as wanted straight_join ${table} ${BY_KEY} on ${isWanted}`
}
