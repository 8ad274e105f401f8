import { isFenbuError } from '../../../platform/base/index.ts'
import { checkCanPrepare } from '../operations.ts'
import type { Dialect, ResourceManager } from '../resource-manager.ts'
import { mysqlDialect } from './dialect.ts'

/**
 * Makes a MySQL database fail with `TX_PREPARE_DISABLED` at its first prepare if the server is unfit for XA. `connect` does not
 * check a single database, because its sagas need no XA. It still prepares for a remote caller, and if it cannot be the pivot.
 */
export function withCheckedPrepare(database: ResourceManager): ResourceManager {
  if (database.dialect !== mysqlDialect) return database

  let isChecked = false
  const dialect: Dialect = {
    ...mysqlDialect,
    isRefusal: (error) => isFenbuError(error, 'TX_PREPARE_DISABLED') || mysqlDialect.isRefusal(error),
    async prepare(session, branchId, marker) {
      if (!isChecked) await checkCanPrepare(database, session)
      isChecked = true
      await mysqlDialect.prepare(session, branchId, marker)
    },
  }
  return { ...database, dialect }
}
