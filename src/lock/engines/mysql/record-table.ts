// The table `fenbu_id`, which holds all counters and worker ids of a MySQL database: those of `fenbu/id` and those of the locks.
import {
  classifySqlError,
  MYSQL_FAILS_IF_READ_ONLY,
  MYSQL_MAY_WRITE,
  mysqlDiskFindings,
  mysqlReadOnlyError,
  mysqlRows,
} from '../../../sql/connection/index.ts'
import { openTimedMysqlPool } from '../../../sql/connection/mysql/index.ts'
import { missingTable, type TableDefinition } from '../../../sql/index.ts'

/** Timeout of a statement, in ms. */
const CALL_MS = 5_000
export const RECORD_BYTES_MAX = 200

const TABLE = `create table if not exists fenbu_id (name varbinary(760) primary key, text varbinary(${RECORD_BYTES_MAX}) not null)
engine = InnoDB`

export const RECORD_TABLE: TableDefinition = { name: 'fenbu_id', create: [TABLE] }

/** The derived table keeps the `for update` of `ask` from locking the row, and from needing a further privilege. */
const READ = 'select text from (select text from fenbu_id where name = $1 limit 1) as on_primary'

/**
 * `last_insert_id` puts the sum into the reply. Outside strict mode, the cast would turn any text into a number,
 * so the condition checks that it changes nothing.
 */
const ADD = `update fenbu_id set text = last_insert_id(cast(text as unsigned) + $2)
where name = $1 and text = cast(cast(text as unsigned) as binary)
and cast(text as unsigned) + $2 <= ${Number.MAX_SAFE_INTEGER} and ${MYSQL_MAY_WRITE}`
const INSERT = `insert into fenbu_id select $1, $2 from dual where ${MYSQL_MAY_WRITE}`
const REPLACE = `update fenbu_id set text = $2 where name = $1 and text = $3 and ${MYSQL_MAY_WRITE}`

/** Texts by key. A call rejects with the driver's error, and may have written even then. */
export interface RecordTable {
  read(key: string): Promise<string | undefined>
  /** Writes `text` if the value equals `before`, or is absent and `before` is undefined. */
  swap(key: string, before: string | undefined, text: string): Promise<boolean>
  /** Adds to an integer atomically, as `add` of a `RecordStore` does. */
  add(key: string, by: number): Promise<number | undefined>
  /** A number that changes with each answer of the server. */
  answers(): number
  /** `silentMs`: the time for which the caller has already waited for an answer. */
  close(silentMs?: number): Promise<void>
}

/** Each call fails with the result of `unsafe` if the server does not fsync its commits. */
export async function openRecordTable(
  url: string,
  createsTable: boolean,
  unsafe: (why: string) => Error,
): Promise<RecordTable> {
  const pool = await openTimedMysqlPool(url, CALL_MS, 'statement')
  const run = (text: string, ...values: unknown[]): Promise<unknown> =>
    pool.query(text, values, { waitsAtLimit: true }).catch((error) => {
      if (classifySqlError('mysql', error) !== 'subquery-rows') throw error
      throw mysqlReadOnlyError('the server is read-only, and not the primary')
    })
  // A proxy that splits reads sends a query to the primary if it has one line, and ends in `for update`.
  const ask = async <Row>(text: string, ...values: string[]) =>
    mysqlRows<Row>(await run(`${text.replace(/\n */g, ' ')} for update`, ...values))
  // On a demoted primary, the failure makes the pool replace its connections.
  const askPrimary = <Row>(text: string): Promise<readonly Row[]> =>
    ask<Row>(`select ${MYSQL_FAILS_IF_READ_ONLY} as is_writable, state.* from (${text}) as state`)
  /** If the address still leads to a read-only server, a read continues there, and a write fails. */
  const check = async (access: 'read' | 'write'): Promise<void> => {
    const [found] = await mysqlDiskFindings(askPrimary).catch((error) => {
      if (classifySqlError('mysql', error) !== 'read-only') throw error
      return mysqlDiskFindings(access === 'read' ? ask : askPrimary)
    })
    if (found) throw unsafe(`${found.what}; ${found.todo}`)
  }
  return {
    async read(key) {
      await check('read')
      try {
        return (await ask<{ text: string }>(READ, key))[0]?.text
      } catch (error) {
        // Created only when it is missing, so that a user without the CREATE privilege can use an existing table.
        if (classifySqlError('mysql', error) !== 'missing-table') throw error
        if (!createsTable) throw missingTable('fenbu_id', 'id')
        await run(TABLE)
        return undefined
      }
    },
    async swap(key, before, text) {
      await check('write')
      try {
        const result = await (before === undefined ? run(INSERT, key, text) : run(REPLACE, key, text, before))
        return (result as { readonly affectedRows: number }).affectedRows === 1
      } catch (error) {
        if (classifySqlError('mysql', error) !== 'duplicate-key') throw error
        return false
      }
    },
    async add(key, by) {
      await check('write')
      try {
        const reply = (await run(ADD, key, by)) as {
          affectedRows: number
          insertId: number | string
        }
        const sum = Number(reply.insertId)
        // Behind a proxy that leaves the sum out, the caller skips these numbers and uses compare-and-set.
        return reply.affectedRows === 1 && sum >= by ? sum : undefined
      } catch (error) {
        if (classifySqlError('mysql', error) !== 'missing-table') throw error
        return undefined
      }
    },
    answers: () => pool.bytesRead(),
    close: (silentMs) => pool.end(silentMs),
  }
}
