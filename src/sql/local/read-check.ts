import { changedRows } from '../clients/internal.ts'
import type { LocalDatabase } from './local-database.ts'

const EVENT = '{"order_id":1}'

/**
 * Fails with `OPTION_INVALID` unless the client returns the text of an event as it is stored. A transform of values, unlike one
 * of names, cannot be undone, and the relay would publish other events than were committed.
 */
export async function checkReadsEvents(database: LocalDatabase): Promise<void> {
  const type = database.orm.dialect === 'mysql' ? 'binary' : 'text'
  const session = await database.open()
  const [row] = await session.query<{ event: unknown }>(`select cast($1 as ${type}) as event`, [EVENT])
  if (row?.event !== EVENT) throw changedRows(row ? 'changes the values of text columns' : 'returns no rows')
}
