import { withoutCredentials } from '../../platform/base/index.ts'
import { classifySqlError, mysqlDiskFindings, mysqlRows } from '../../platform/engines/index.ts'
import { openTimedMysqlPool } from '../../platform/engines/mysql/index.ts'
import { missingTable } from '../../platform/sql/index.ts'
import { idError } from '../core/index.ts'
import { CALL_MS, type Store } from './store.ts'

export const TABLE = `create table if not exists fenbu_id (name varbinary(760) primary key, text varbinary(200) not null)
engine = InnoDB`

/**
 * `last_insert_id` puts the sum into the reply. Outside strict mode, the cast would turn any text into a number,
 * so the condition checks that it changes nothing.
 */
const ADD = `update fenbu_id set text = last_insert_id(cast(text as unsigned) + $2)
where name = $1 and text = cast(cast(text as unsigned) as binary)
and cast(text as unsigned) + $2 <= ${Number.MAX_SAFE_INTEGER}`

/**
 * A store in a MariaDB or MySQL table. Each call fails with `ID_SOURCE_UNSAFE` if the server does not fsync its
 * commits.
 */
export async function openMysqlStore(url: string, createsTable = true): Promise<Store> {
  const pool = await openTimedMysqlPool(url, CALL_MS, 'statement')
  const run = (text: string, ...values: string[]): Promise<unknown> => pool.query(text, values)
  const ask = async <Row>(text: string, ...values: string[]) => mysqlRows<Row>(await run(text, ...values))
  const check = async (): Promise<void> => {
    const [found] = await mysqlDiskFindings(ask)
    if (found)
      throw idError(
        'ID_SOURCE_UNSAFE',
        `${withoutCredentials(url)} could repeat ids: ${found.what}; ${found.todo}`,
      )
  }
  return {
    async read(key) {
      await check()
      try {
        return (await ask<{ text: string }>('select text from fenbu_id where name = $1', key))[0]?.text
      } catch (error) {
        // Created only when it is missing, so that a user without the CREATE privilege can use an existing table.
        if (classifySqlError('mysql', error) !== 'missing-table') throw error
        if (!createsTable) throw missingTable('fenbu_id', 'id')
        await run(TABLE)
        return undefined
      }
    },
    async swap(key, before, text) {
      await check()
      try {
        const result = await (before === undefined
          ? run('insert into fenbu_id values ($1, $2)', key, text)
          : run('update fenbu_id set text = $2 where name = $1 and text = $3', key, text, before))
        return (result as { readonly affectedRows: number }).affectedRows === 1
      } catch (error) {
        if (classifySqlError('mysql', error) !== 'duplicate-key') throw error
        return false
      }
    },
    async add(key, by) {
      await check()
      try {
        const reply = (await pool.query(ADD, [key, by])) as {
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
