import { checkKnownOptions, invalidOption, oneOfOption, stringOption } from '../../platform/base/index.ts'
import type { ModuleTables } from '../../sql/index.ts'
import { checkToken, type FencingToken } from '../core/index.ts'
import { fencedOff } from './memory-fence.ts'

/** `mysql` includes MariaDB. */
export type SqlDialect = 'postgres' | 'mysql' | 'sqlite'

export interface SqlFenceOptions {
  /** SQL dialect of the protected database. `mysql` includes MariaDB. */
  readonly dialect: SqlDialect
  /** Name of the table, in letters, digits and `_`; it may be qualified, as `shop.fenbu_fence`. Default `fenbu_fence`. */
  readonly table?: string
}

/** Runs a statement in the transaction of the protected write, and returns the number of changed rows. */
export type ExecuteSql = (text: string, values: readonly string[]) => Promise<number | bigint>

const NAME = /^([A-Za-z_]\w{0,62}\.)?[A-Za-z_]\w{0,60}$/
const DIALECTS: readonly SqlDialect[] = ['postgres', 'mysql', 'sqlite']

/**
 * Checks fencing tokens for the rows of a database. The highest accepted token of each resource is stored in the same
 * database and updated in the same transaction, so a writer that was paused past its lease changes nothing.
 *
 * ```ts
 * const fence = new SqlFence({ dialect: 'postgres' })
 * await client.query(fence.ensureTable)
 * await client.query('begin')
 * await fence.check(
 *   async (text, values) => (await client.query(text, [...values])).rowCount ?? 0,
 *   'sku/42',
 *   lease.token,
 * )
 * await client.query('update sku set stock = stock - 1 where id = 42')
 * await client.query('commit')
 * ```
 */
export class SqlFence {
  /** The plain `create table if not exists` statement of the fence table, for migration files. */
  readonly createTable: string
  /**
   * Statement that creates the fence table if it is missing. Run it once, before the first check. On PostgreSQL it also
   * avoids creating a second fence table in a role's own schema; on the other dialects it equals `createTable`.
   */
  readonly ensureTable: string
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
    this.createTable = create
    this.ensureTable = dialect === 'postgres' && !table.includes('.') ? sharedByRoles(table, create) : create
    this.#accept = STATEMENTS[dialect](table)
  }

  /**
   * Call it in the transaction, before the protected write; the resource's row stays locked until the transaction ends.
   * Throws `LOCK_FENCED_OFF` if the resource has accepted a newer token, or one of another domain: roll back then.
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

/** Statements to run in order. The last one changes one row if the token is accepted, and none otherwise. */
const STATEMENTS: Readonly<Record<SqlDialect, (table: string) => readonly Statement[]>> = {
  postgres: (table) => [upsert(table, '$1, $2, $3')],
  sqlite: (table) => [upsert(table, '?, ?, ?')],
  // MySQL's upsert has no condition, and drivers count its rows differently. The first statement locks the row.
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

/** The fence table under its default name. */
export const FENCE_TABLES: ModuleTables = Object.fromEntries(
  DIALECTS.map((dialect) => [
    dialect,
    [{ name: 'fenbu_fence', create: [new SqlFence({ dialect }).createTable] }],
  ]),
)
