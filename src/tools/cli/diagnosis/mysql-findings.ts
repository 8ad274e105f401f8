import type { Finding } from '../../../platform/engines/index.ts'
import type { RunQuery } from '../../../platform/engines/internal.ts'
import {
  isSqlRefusal,
  mysqlFindings,
  mysqlGrants,
  mysqlReplicationFindings,
} from '../../../sql/connection/index.ts'
import { mysqlRightsFindings } from '../../../sql/connection/internal.ts'

/** Matches the finding about an old version. */
const ABOUT_XA = /with other databases/
const WORKS_WITHOUT_XA =
  'Only XA needs this; locks, the registry, ids, sessions, sagas and the decision log do not'

const PRIVILEGES = ['SELECT', 'INSERT', 'UPDATE', 'DELETE']

/** Everything that `fenbu doctor` reports about a MySQL or MariaDB server and the user of its URL. */
export async function allMysqlFindings(ask: RunQuery): Promise<readonly Finding[]> {
  return [
    ...(await mysqlFindings(ask)).map(withScope),
    ...(await mysqlReplicationFindings(ask).catch(noneIfRefused)),
    ...(await mysqlRightsFindings(ask)),
    ...(await tableRightsFindings(ask)),
  ]
}

function withScope(finding: Finding): Finding {
  return ABOUT_XA.test(finding.what) ? { ...finding, todo: `${finding.todo}. ${WORKS_WITHOUT_XA}` } : finding
}

/** A proxy may refuse `show global`, and advice must not make the check fail. */
function noneIfRefused(error: unknown): readonly Finding[] {
  if (!isSqlRefusal('mysql', error)) throw error
  return []
}

/**
 * Finds the privileges that the user has on some tables, but lacks on one of fenbu's. `mysqlRightsFindings` reports those that it
 * has on none. The server hides a table on which the user has no privilege.
 */
async function tableRightsFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const { name } = (await ask<{ name: string | null }>('select database() as name'))[0]!
  const grants = (await mysqlGrants(ask)).flatMap(({ privileges, database, table }) => {
    // A grant on a whole database names a pattern. Each is taken to match, so that the advice is never wrong.
    const applies = table === undefined || database === name
    if (!applies) return []
    return [{ table, privileges: privileges.includes('ALL PRIVILEGES') ? PRIVILEGES : privileges }]
  })

  const has = (privilege: string, on: string): boolean =>
    grants.some(({ table = on, privileges }) => table === on && privileges.includes(privilege))
  const used = PRIVILEGES.filter((each) => grants.some(({ privileges }) => privileges.includes(each)))
  const tables = new Set(grants.flatMap(({ table }) => (table?.startsWith('fenbu_') ? [table] : [])))
  const missing = [...tables].sort().flatMap((table) => {
    const lacking = used.filter((privilege) => !has(privilege, table))
    return lacking.length === 0 ? [] : [`${lacking.join(', ')} on ${table}`]
  })
  if (missing.length === 0) return []

  const todo = 'grant select, insert, update and delete on the tables of the modules that you use'
  return [{ severity: 'advice', what: `the user lacks ${missing.join('; ')}`, todo }]
}
