import type { RunQuery } from '../finding.ts'

/** The privileges that an account has on the server, on some databases or on one table. */
export interface MysqlGrant {
  /** In upper case, as the server names them. `ALL PRIVILEGES` is one entry. */
  readonly privileges: readonly string[]
  /** Undefined for a global grant. Without a `table`, it is a pattern of `like`. */
  readonly database: string | undefined
  readonly table: string | undefined
}

const GRANT = /^GRANT (.+?) ON (?:\*|[`"](.+?)[`"])\.(?:\*|[`"](.+?)[`"]) TO /

/** Reads the grants of the current account. `show grants` includes the active roles, which `information_schema` does not. */
export async function mysqlGrants(ask: RunQuery): Promise<readonly MysqlGrant[]> {
  const rows = await ask<object>('show grants')
  return rows.flatMap((row) => {
    const [, list, database, table] = GRANT.exec(String(Object.values(row)[0])) ?? []
    // MySQL writes no space between dynamic privileges.
    return list === undefined ? [] : [{ privileges: list.split(/, ?/), database, table }]
  })
}
