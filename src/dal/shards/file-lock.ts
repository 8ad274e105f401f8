import { classifySqlError } from '../../sql/connection/index.ts'
import { type SqliteConnection, sqliteOf } from '../../sql/connection/sqlite/index.ts'

/** A connection that is garbage collected would release its lock. */
const held = new Set<SqliteConnection>()

/**
 * Locks an empty file beside an SQLite database: `shared` while clients of `shards()` are open, and `exclusive` during a
 * rebalance. The lock ends with the process. Returns the function that releases it, or undefined if the other kind is held.
 */
export async function tryFileLock(
  url: string,
  mode: 'shared' | 'exclusive',
): Promise<(() => void) | undefined> {
  const { connect } = await sqliteOf(`sqlite:${(await sqliteOf(url)).path}-shards-lock`)

  let opened: SqliteConnection | undefined
  try {
    opened = connect()
    opened.exec(mode === 'shared' ? 'begin; select count(*) from sqlite_schema' : 'begin exclusive')
  } catch (error) {
    opened?.close()
    if (classifySqlError('sqlite', error) === 'lock-timeout') return undefined
    throw error
  }

  const file = opened
  held.add(file)
  return () => {
    if (!held.delete(file)) return
    file.exec('rollback')
    file.close()
  }
}
