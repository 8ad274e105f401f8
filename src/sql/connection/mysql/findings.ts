import { type Finding, found, type RunQuery } from '../../../platform/engines/index.ts'
import { classifySqlError } from '../sql-errors.ts'
import { mysqlGrants, mysqlPrivilegesIn } from './grants.ts'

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

/**
 * Finds a primary that has fallen back from semi-synchronous replication. It is only advice, because the server works. MySQL
 * names the variables with `source` or `master`, depending on the plugin, and any account may read them.
 */
export async function mysqlReplicationFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const isOn = async (kind: 'variables' | 'status', suffix: string): Promise<boolean> => {
    const names = `'rpl_semi_sync_source_${suffix}', 'rpl_semi_sync_master_${suffix}'`
    const rows = await ask<{ Value: string }>(`show global ${kind} where variable_name in (${names})`)
    return rows.some(({ Value }) => Value === 'ON')
  }
  return found([
    {
      is: (await isOn('variables', 'enabled')) && !(await isOn('status', 'status')),
      severity: 'advice',
      what: 'semi-synchronous replication has fallen back to asynchronous: a failover can lose commit decisions, saga steps and ids that were acknowledged',
      todo: 'reconnect a replica, and do not fail over until it has caught up',
    },
  ])
}

/** Finds the privileges that the user has on no table of the URL's database. They are only advice: the user may be meant for reading. */
export async function mysqlRightsFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const grants = await mysqlGrants(ask)
  const { name } = (await ask<{ name: string | null }>('select database() as name'))[0]!
  if (name === null) return []
  const granted = grants.flatMap((grant) => mysqlPrivilegesIn(name, grant))
  const lacks = (privilege: string): boolean =>
    !granted.includes(privilege) && !granted.includes('ALL PRIVILEGES')

  const missing = ['SELECT', 'INSERT', 'UPDATE', 'DELETE'].filter(lacks).join(', ')
  const tables = await ask(
    `select 1 from information_schema.tables where table_schema = database() and left(table_name, 6) = 'fenbu_'`,
  )
  return found([
    {
      is: missing !== '',
      severity: 'advice',
      what: `the user lacks ${missing}, which fenbu needs on its tables`,
      todo: `run "grant ${missing.toLowerCase()} on DATABASE.* to USER"`,
    },
    {
      is: tables.length === 0 && lacks('CREATE'),
      severity: 'advice',
      what: "the user sees none of fenbu's tables, and lacks the CREATE privilege",
      todo: 'run fenbu schema migrate as the owner, or "grant create on DATABASE.* to USER"',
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
