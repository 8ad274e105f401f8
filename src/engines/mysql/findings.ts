import { type Finding, found, type RunQuery } from '../finding.ts'
import { classifySqlError } from '../sql-errors.ts'

/** Numbers arrive as strings under the driver's option `bigNumberStrings`. */
interface State {
  readonly version: string
  readonly flush: number | string
  readonly hasLog: number | string
  readonly syncLog: number | string
  readonly readOnly: number | string
}

const STATE = `select version() as version, @@innodb_flush_log_at_trx_commit as flush, @@log_bin as hasLog,
  @@sync_binlog as syncLog, @@read_only as readOnly`

/** Checks whether a MariaDB or MySQL server can take part in XA transactions. */
export async function mysqlFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const { version, readOnly } = (await ask<State>(STATE))[0]!
  const unfit = found([
    {
      is: !supportsXaRecovery(version),
      severity: 'unfit',
      what: `it is version ${version}, and cannot take part in a transaction with other databases`,
      todo: 'use MariaDB from 10.5 on, or MySQL from 8.4 on',
    },
    {
      is: !['0', 'OFF'].includes(String(readOnly)),
      severity: 'unfit',
      what: 'read_only is on: it takes no writes',
      todo: 'name the primary server',
    },
    {
      is: !(await mayRecover(ask)),
      severity: 'unfit',
      what: 'this user may not run XA RECOVER, so prepared transactions cannot be resolved after a crash',
      todo: 'run "grant xa_recover_admin on *.* to USER"',
    },
  ])
  return [...unfit, ...(await mysqlDiskFindings(ask))]
}

/** Checks the settings under which the server can lose acknowledged commits. */
export async function mysqlDiskFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const { flush, hasLog, syncLog } = (await ask<State>(STATE))[0]!
  return found([
    {
      is: Number(flush) !== 1,
      severity: 'unsafe',
      what: `innodb_flush_log_at_trx_commit is ${flush}: a power failure loses the last commits and prepared transactions`,
      todo: 'run "set global innodb_flush_log_at_trx_commit = 1", and write it into the configuration',
    },
    {
      is: Number(hasLog) === 1 && Number(syncLog) !== 1,
      severity: 'unsafe',
      what: `sync_binlog is ${syncLog}: after a power failure commits are undone that the binary log has lost`,
      todo: 'run "set global sync_binlog = 1", and write it into the configuration',
    },
  ])
}

async function mayRecover(ask: RunQuery): Promise<boolean> {
  try {
    await ask('xa recover')
    return true
  } catch (error) {
    // MySQL gives either for a missing privilege. MariaDB requires none.
    const kind = classifySqlError('mysql', error)
    if (kind === 'missing-privilege' || kind === 'xa-failed') return false
    throw error
  }
}

/**
 * Older versions lose prepared transactions, or do not let another connection resolve them. MySQL fixed that during
 * 8.0, which is untested.
 */
function supportsXaRecovery(version: string): boolean {
  const [, major, minor] = /^(\d+)\.(\d+)\./.exec(version) ?? []
  const [majorMin, minorMin] = /mariadb/i.test(version) ? [10, 5] : [8, 4]
  return Number(major) > majorMin || (Number(major) === majorMin && Number(minor) >= minorMin)
}
