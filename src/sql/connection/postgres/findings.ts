import { type Finding, found, type RunQuery } from '../../../platform/engines/index.ts'

/** All columns are text, which the application's type parsers leave alone. */
type State = Readonly<
  Record<'version' | 'prepared' | 'connections' | 'fsync' | 'commits' | 'replica' | 'forgotten', string>
>

/** Oldest supported version; 12 lacks `gen_random_uuid`. */
const VERSION_MIN = 13
/** A live coordinator resolves a prepared transaction in far less than a minute. */
const STATE = `select (current_setting('server_version_num')::int / 10000)::text as version,
  current_setting('max_prepared_transactions') as prepared, current_setting('max_connections') as connections,
  current_setting('fsync') as fsync, current_setting('synchronous_commit') as commits, pg_is_in_recovery()::text as replica,
  (select count(*)::text from pg_prepared_xacts
    where database = current_database() and prepared < now() - interval '1 min') as forgotten`

/** Checks whether a PostgreSQL server is suitable for locks, ids and transactions. */
export async function postgresFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const { version, fsync, commits, replica, forgotten, ...limits } = (await ask<State>(STATE))[0]!
  const [prepared, connections] = [Number(limits.prepared), Number(limits.connections)]
  return found([
    {
      is: Number(version) < VERSION_MIN,
      severity: 'unfit',
      what: `it is version ${version}; fenbu needs ${VERSION_MIN}`,
      todo: 'upgrade the server',
    },
    {
      is: replica === 'true',
      severity: 'unfit',
      what: 'it is a replica, which takes no writes',
      todo: 'name the primary server',
    },
    {
      is: prepared === 0,
      severity: 'unfit',
      what: 'max_prepared_transactions is 0: it cannot take part in a transaction with other databases',
      todo: `run "alter system set max_prepared_transactions = ${connections}" and restart the server`,
    },
    {
      is: prepared > 0 && prepared < connections,
      severity: 'advice',
      what: `max_prepared_transactions is ${prepared}, max_connections ${connections}: when many commit at once, some are rolled back`,
      todo: `run "alter system set max_prepared_transactions = ${connections}" and restart the server`,
    },
    {
      is: fsync === 'off',
      severity: 'unsafe',
      what: 'fsync is off: a power failure can destroy the database',
      todo: 'run "alter system set fsync = on" and "select pg_reload_conf()"',
    },
    {
      is: commits === 'off',
      severity: 'unsafe',
      what: 'synchronous_commit is off: a crash loses the last commits. fenbu still flushes its own commit decisions',
      todo: 'run "alter system set synchronous_commit = on" and "select pg_reload_conf()"',
    },
    {
      is: Number(forgotten) > 0,
      severity: 'advice',
      what: `${forgotten} prepared transactions are older than a minute: they hold row locks and block vacuum`,
      todo: 'find their coordinators with fenbu tx list',
    },
  ])
}

/** Each privilege that the role lacks on one of fenbu's tables or on its schema. */
const MISSING_PRIVILEGES = `select format('%s on %I.%I', privilege, nspname, relname) as missing
  from pg_class c join pg_namespace n on n.oid = relnamespace,
    unnest(array['select', 'insert', 'update', 'delete']) as privilege
  where relkind in ('r', 'p') and starts_with(relname::text, 'fenbu_') and not has_table_privilege(c.oid, privilege)
  union select 'usage on schema fenbu' from pg_namespace where nspname = 'fenbu' and not has_schema_privilege(oid, 'usage')
  order by 1`
const CREATION = `select exists (select from pg_class where starts_with(relname::text, 'fenbu_'))::text as "hasTables",
  coalesce(has_schema_privilege(current_schema(), 'create'), false)::text as "mayCreate",
  coalesce(current_schema()::text, 'public') as schema`
/** The privileges that one finding lists. */
const LISTED_MAX = 12

/** Finds the privileges that the role lacks. They are only advice: the tables may be those of another application. */
export async function postgresRightsFindings(ask: RunQuery): Promise<readonly Finding[]> {
  const missing = (await ask<{ missing: string }>(MISSING_PRIVILEGES)).map((row) => row.missing)
  const { hasTables, mayCreate, schema } = (
    await ask<Record<'hasTables' | 'mayCreate' | 'schema', string>>(CREATION)
  )[0]!
  const more = missing.length > LISTED_MAX ? ` and ${missing.length - LISTED_MAX} more` : ''
  return found([
    {
      is: missing.length > 0,
      severity: 'advice',
      what: `the role lacks ${missing.slice(0, LISTED_MAX).join(', ')}${more}`,
      todo: 'grant select, insert, update and delete on the tables of the modules that you use, and usage on their schema',
    },
    {
      is: hasTables === 'false' && mayCreate === 'false',
      severity: 'advice',
      what: `the database has none of fenbu's tables, and the role lacks the CREATE privilege on the schema ${schema}`,
      todo: `run fenbu schema migrate as the owner, or "grant create on schema ${schema} to ROLE"`,
    },
  ])
}
