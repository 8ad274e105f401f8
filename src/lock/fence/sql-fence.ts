import { checkKnownOptions, invalidOption, oneOfOption, stringOption } from '../../base/index.ts'
import { checkToken, type FencingToken } from '../core/index.ts'
import { fencedOff } from './memory-fence.ts'

/** `mysql` is MariaDB, too. */
export type SqlDialect = 'postgres' | 'mysql' | 'sqlite'

export interface SqlFenceOptions {
  readonly dialect: SqlDialect
  /** Name of the table, in letters, digits and `_`; it may be qualified, as `shop.fenbu_fence`. Default `fenbu_fence`. */
  readonly table?: string
}

/** Runs a statement within the transaction that also has the effect; gives the number of rows that it changed. */
export type ExecuteSql = (text: string, values: readonly string[]) => Promise<number | bigint>

const NAME = /^([A-Za-z_]\w{0,62}\.)?[A-Za-z_]\w{0,60}$/
const DIALECTS: readonly SqlDialect[] = ['postgres', 'mysql', 'sqlite']

/**
 * Keeps out those whose lock went to somebody else, for rows of a database. The highest token that a resource has seen
 * lies beside what it protects, and is written in the same transaction: so a writer that was frozen past its lease
 * changes nothing, however late it wakes up.
 *
 * ```ts
 * const fence = new SqlFence({ dialect: 'postgres' })
 * await client.query(fence.createTable)
 * await client.query('begin')
 * await fence.check(async (text, values) => (await client.query(text, [...values])).rowCount ?? 0, 'sku/42', lease.token)
 * await client.query('update sku set stock = stock - 1 where id = 42')
 * await client.query('commit')
 * ```
 */
export class SqlFence {
  /** Run it once, before the first check; harmless if the table is there. */
  readonly createTable: string
  readonly #accept: readonly Statement[]

  constructor(options: SqlFenceOptions) {
    const where = 'SqlFence'
    checkKnownOptions(where, options, ['dialect', 'table'])
    const dialect = oneOfOption<SqlDialect | ''>(where, 'dialect', options.dialect, '', DIALECTS)
    if (dialect === '') throw invalidOption(where, 'dialect', options.dialect, DIALECTS.join(', '))
    const table = stringOption(where, 'table', options.table, 'fenbu_fence')
    if (!NAME.test(table))
      throw invalidOption(
        where,
        'table',
        table,
        'up to 61 letters, digits and _, optionally after a schema and a dot',
      )
    const create = `create table if not exists ${table} (
  resource varchar(250) not null primary key,
  domain varchar(100) not null,
  token bigint not null,
  checks bigint not null
)${dialect === 'mysql' ? ' character set utf8mb4 collate utf8mb4_bin' : ''}`
    this.createTable = dialect === 'postgres' && !table.includes('.') ? sharedByRoles(table, create) : create
    this.#accept = STATEMENTS[dialect](table)
  }

  /**
   * To be called in the transaction of the effect, before it; the row of the resource stays locked until that ends.
   * Throws `LOCK_FENCED_OFF` if the resource has seen a later token, or one of another domain: then roll back.
   */
  async check(execute: ExecuteSql, resource: string, token: FencingToken): Promise<void> {
    checkToken('SqlFence', token)
    const { domain, value } = token
    let changed: number | bigint = 0
    for (const { text, values } of this.#accept)
      changed = await execute(text, values(resource, domain, String(value)))
    if (typeof changed !== 'number' && typeof changed !== 'bigint')
      throw invalidOption(
        'SqlFence',
        'what execute gave',
        changed,
        'the number of rows that were changed, such as rowCount, affectedRows or changes',
      )
    if (Number(changed) !== 1) throw fencedOff(resource, token)
  }
}

/**
 * PostgreSQL creates an unqualified table in the role's own schema if there is one. Two roles would then have a fence each,
 * and neither would see the other's tokens. So an existing table is used if the role sees it, and reported if it does not.
 */
function sharedByRoles(table: string, create: string): string {
  return `do $$ declare other text; begin
select min(relnamespace::regnamespace::text) into other from pg_class
where relname = lower('${table}') and relkind in ('r', 'p') and relpersistence <> 't';
if other is null or current_schema() is distinct from current_user then
  ${create};
elsif to_regclass('${table}') is null then
  raise exception 'The fence table exists in the schema %, where this role does not look. Give SqlFence the option table: "%.${table}", or "%.${table}" for a separate fence.',
    other, other, current_user;
end if;
end $$`
}

interface Statement {
  readonly text: string
  values(resource: string, domain: string, token: string): readonly string[]
}

/** Run one after the other; the last changes one row if the token is accepted, and none if not. */
const STATEMENTS: Readonly<Record<SqlDialect, (table: string) => readonly Statement[]>> = {
  postgres: (table) => [upsert(table, '$1, $2, $3')],
  sqlite: (table) => [upsert(table, '?, ?, ?')],
  // Its upsert has no condition, and drivers count what it changed differently. The first statement locks the row.
  mysql: (table) => [
    {
      text: `insert into ${table} values (?, ?, ?, 0) on duplicate key update checks = checks`,
      values: (resource, domain, token) => [resource, domain, token],
    },
    {
      text: `update ${table} set token = ?, checks = checks + 1
where resource = ? and domain = ? and token <= cast(? as signed)`,
      values: (resource, domain, token) => [token, resource, domain, token],
    },
  ],
}

function upsert(table: string, values: string): Statement {
  return {
    text: `insert into ${table} as seen (resource, domain, token, checks) values (${values}, 1)
on conflict (resource) do update set token = excluded.token, checks = seen.checks + 1
where seen.domain = excluded.domain and seen.token <= excluded.token`,
    values: (resource, domain, token) => [resource, domain, token],
  }
}
