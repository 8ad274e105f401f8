import { corePoolOf } from '../../sql/clients/internal.ts'
import type { PoolAdmission } from '../../sql/internal.ts'
import type { TransactionsOptions } from '../options.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { isMysqlClient } from './clients.ts'

/**
 * The admission control of the database whose `mysql2` pool is also the log. A transaction writes to the log while it holds its
 * connection, so transactions must not fill that pool.
 */
export function admissionOfLog(
  log: TransactionsOptions['log'],
  databases: readonly ResourceManager[],
): PoolAdmission | undefined {
  if (typeof log !== 'object' || !isMysqlClient(log)) return undefined
  return databases.find(({ checkout }) => checkout?.[0] === corePoolOf(log))?.pool?.admission
}
