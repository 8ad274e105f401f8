import { invalidOption, optionError } from '../platform/base/index.ts'
import { isDatabaseClient } from '../sql/clients/internal.ts'
import { recordReserve } from '../sql/internal.ts'
import { SqliteFile } from './resource/sqlite/sqlite-file.ts'

/**
 * Makes new transactions leave `reserve` connections of the client's pool free for nested work, such as steps
 * and direct queries. The default is 2. The reserve is never lent. With 0, transactions may fill the pool.
 * Too small: nested work fails with `TX_POOL_EXHAUSTED`, or times out. Too large: fewer transactions run at once,
 * but always at least one.
 *
 * Call it before passing that same client to `connect`, `openInbox` or `openWorkflows`. It has no effect on
 * SQLite, which has no pool. Fails with `OPTION_INVALID` for a client that is in use or has another reserve.
 */
export function declarePoolReserve(client: object, reserve: number): void {
  const where = 'declarePoolReserve'
  if (!(client instanceof SqliteFile) && !isDatabaseClient(client)) {
    const text = `${where}: the client is neither a pool nor the client of an ORM; pass the object that connect(), openInbox() or openWorkflows() gets`
    throw optionError('OPTION_INVALID', text)
  }
  if (!Number.isSafeInteger(reserve) || reserve < 0)
    throw invalidOption(where, 'reserve', reserve, 'a whole number from 0')

  recordReserve(client, reserve)
}
