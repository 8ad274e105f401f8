// The statements of the PostgreSQL registry. Each is a transaction of its own and leaves nothing in the session, so they work
// behind a pooler in transaction mode. All times come from the database's clock, and all result columns are text.
import { POSTGRES_NOT_ON_STANDBY } from '../../../sql/connection/index.ts'
import { SWEEP_ROWS } from '../sql/registry-rows.ts'

/**
 * The rows that count as instances. No provider can renew its lease on a server that was made read-only, so expiry proves
 * nothing there. A standby may lack instances, and refuses the read.
 */
const IS_LISTED = `root = $1 and (expires_at > now() or current_setting('transaction_read_only')::boolean)
  and ${POSTGRES_NOT_ON_STANDBY}`

/**
 * Identifies the records of a service by their content. Unlike a counter, it needs no row that all providers write, changes
 * when a lease expires, and cannot repeat with another content after a failover.
 */
const FINGERPRINT = 'coalesce(sum(digest), 0)::text'

const IS_INSTANCE = 'root = $1 and service = $2 and id = $3'
const LEASE_END = `now() + $5::integer * interval '1 millisecond'`

/**
 * Providers restore what a failover loses, so no write waits for a synchronous standby: without one, all leases would expire.
 * A renewal does not wait for the disk either.
 */
const commit = (level: 'local' | 'off'): string => `set_config('synchronous_commit', '${level}', true)`

export type RegistryStatements = Readonly<
  Record<'probe' | 'put' | 'renew' | 'isStored' | 'remove' | 'services' | 'poll' | 'read' | 'sweep', string>
>

/** `table` is a qualified and quoted name. `$1` is the root, and for an instance `$2` is its service and `$3` its id. */
export function registryStatements(table: string): RegistryStatements {
  return {
    // Fails like a write on a read-only server, so that the client reconnects, but needs only the privilege to select.
    probe: `select from ${table} limit 0;
do $$ begin if current_setting('transaction_read_only')::boolean then
  raise read_only_sql_transaction using message = 'no lease can be renewed in a read-only transaction';
end if; end $$`,

    // $4 digest, $5 lease time in ms, $6 record in base64.
    put: `insert into ${table} (root, service, id, digest, expires_at, record)
values ($1, $2, $3, $4, ${LEASE_END}, decode($6, 'base64'))
on conflict (root, service, id) do update
set digest = excluded.digest, expires_at = excluded.expires_at, record = excluded.record
returning ${commit('local')}`,

    // With the digest, it also notices the earlier record that a failover has brought back.
    renew: `update ${table} set expires_at = ${LEASE_END} where ${IS_INSTANCE} and digest = $4 returning ${commit('off')}`,

    // $4 digest, $5 record in base64.
    isStored: `select from ${table} where ${IS_INSTANCE} and digest = $4 and record = decode($5, 'base64')`,

    remove: `delete from ${table} where ${IS_INSTANCE} returning ${commit('local')}`,

    services: `select distinct service from ${table} where ${IS_LISTED}`,

    // $2 array of services. A service without instances has no row.
    poll: `select service, ${FINGERPRINT} as fingerprint from ${table}
where ${IS_LISTED} and service = any($2::text[]) group by service`,

    // $3 the fingerprint that the reader has. If it is current, or there is no record, the result is one row without an id.
    read: `with listed as (select id, record, digest from ${table} where ${IS_LISTED} and service = $2)
select fingerprint, id, encode(record, 'base64') as record
from (select ${FINGERPRINT} as fingerprint from listed) as summary left join listed on fingerprint <> $3`,

    // It covers all roots, because no process of a root may be left.
    sweep: `delete from ${table} where (root, service, id) in (
  select root, service, id from ${table} where expires_at <= now() limit ${SWEEP_ROWS} for update skip locked)
returning ${commit('off')}`,
  }
}
