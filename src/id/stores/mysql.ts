import { openRecordTable } from '../../lock/engines/mysql/index.ts'
import { withoutCredentials } from '../../platform/base/index.ts'
import { idError } from '../core/index.ts'
import type { Store } from './store.ts'

/** A store in a MariaDB or MySQL table. Each call fails with `ID_SOURCE_UNSAFE` if the server does not fsync its commits. */
export function openMysqlStore(url: string, createsTable = true): Promise<Store> {
  return openRecordTable(url, createsTable, (why) =>
    idError('ID_SOURCE_UNSAFE', `${withoutCredentials(url)} could repeat ids: ${why}`),
  )
}
