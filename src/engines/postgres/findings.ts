import { type Finding, found, type RunQuery } from '../finding.ts'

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
