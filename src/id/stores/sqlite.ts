import { sleep } from '../../platform/base/index.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import { type SqliteResult, sqliteOf } from '../../sql/connection/sqlite/index.ts'
import { missingTable } from '../../sql/index.ts'
import { NODE_WORLD } from '../waiting.ts'
import { CALL_MS, type Store } from './store.ts'

const RETRY_MS = 5
/** `extra` fsyncs a commit in every journal mode. After `begin exclusive`, no later statement can be busy. */
const BEGIN = 'pragma synchronous = extra; begin exclusive'
export const TABLE = 'create table if not exists fenbu_id (name text primary key, text text not null)'
const FIND_TABLE = `select 1 from sqlite_schema where name = 'fenbu_id'`
/** SQLite would add to any text, so the condition also checks that it has only digits. */
const ADD = `update fenbu_id set text = text + $2
where name = $1 and text not glob '*[^0-9]*' and text + $2 <= ${Number.MAX_SAFE_INTEGER} returning text`

/** A store in an SQLite file shared by the processes of one machine. The event loop blocks during each fsync. */
export async function openSqliteStore(url: string, createsTable = true): Promise<Store> {
  const connection = (await sqliteOf(url)).connect()
  const run = async (text: string, ...values: string[]): Promise<SqliteResult<{ text: string }>> => {
    for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
      try {
        connection.exec(BEGIN)
        if (createsTable) connection.exec(TABLE)
        else if (connection.query(FIND_TABLE).rowCount === 0) throw missingTable('fenbu_id', 'id')
        const result = connection.query<{ text: string }>(text, values)
        connection.exec('commit')
        return result
      } catch (error) {
        if (connection.inTransaction) connection.exec('rollback')
        if (classifySqlError('sqlite', error) !== 'lock-timeout' || waitedMs >= CALL_MS) throw error
      }
      await sleep(NODE_WORLD.timers, RETRY_MS)
    }
  }
  return {
    read: async (key) => (await run('select text from fenbu_id where name = $1', key)).rows[0]?.text,
    async swap(key, before, text) {
      const { rowCount } = await (before === undefined
        ? run('insert into fenbu_id values ($1, $2) on conflict do nothing', key, text)
        : run('update fenbu_id set text = $2 where name = $1 and text = $3', key, text, before))
      return rowCount === 1
    },
    async add(key, by) {
      const [row] = (await run(ADD, key, String(by))).rows
      return row && Number(row.text)
    },
    close: async () => connection.close(),
  }
}
