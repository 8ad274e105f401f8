import type { RunQuery } from '../../../platform/engines/index.ts'

/** The privileges that an account has on the server, on some databases or on one table. */
export interface MysqlGrant {
  /** In upper case, as the server names them. `ALL PRIVILEGES` is one entry. */
  readonly privileges: readonly string[]
  /** Undefined for a global grant. Without a `table`, it is a pattern of `like`. */
  readonly database: string | undefined
  readonly table: string | undefined
}

const GRANT = /^GRANT (.+?) ON (?:\*|[`"](.+?)[`"])\.(?:\*|[`"](.+?)[`"]) TO /
/** The global privileges that override `read_only` in some version of MySQL or MariaDB. */
const OVERRIDING = ['ALL PRIVILEGES', 'SUPER', 'CONNECTION_ADMIN', 'READ_ONLY ADMIN']

/** Reads the grants of the current account. `show grants` includes the active roles, which `information_schema` does not. */
export async function mysqlGrants(ask: RunQuery): Promise<readonly MysqlGrant[]> {
  const rows = await ask<object>('show grants')
  return rows.flatMap((row) => {
    const [, list, database, table] = GRANT.exec(String(Object.values(row)[0])) ?? []
    // MySQL writes no space between dynamic privileges.
    return list === undefined ? [] : [{ privileges: list.split(/, ?/), database, table }]
  })
}

/** Whether the current account can write to a read-only server. */
export async function ignoresReadOnly(ask: RunQuery): Promise<boolean> {
  return (await mysqlGrants(ask)).some(
    ({ privileges, database }) =>
      database === undefined && privileges.some((each) => OVERRIDING.includes(each)),
  )
}

/** The privileges that a grant gives on the database or on one of its tables. */
export function mysqlPrivilegesIn(
  database: string,
  { privileges, database: pattern }: MysqlGrant,
): readonly string[] {
  const source = (pattern ?? '%').replace(/\\?./g, (part) => {
    if (part === '%') return '.*'
    return part === '_' ? '.' : part.at(-1)!.replace(/\W/, '\\$&')
  })
  return new RegExp(`^${source}$`, 'i').test(database) ? privileges : []
}
