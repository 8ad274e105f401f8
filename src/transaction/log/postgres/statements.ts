import { POSTGRES_ON_DISK } from '../../../sql/connection/index.ts'
import type { TableDefinition } from '../../../sql/index.ts'
import { CLOCK_MS, STATEMENT_MS } from '../../../sql/index.ts'
import { isReusableSql, nextEpochSql } from '../epochs.ts'
import { SAGA_COLUMNS, type SagaSql } from '../saga-table.ts'

/** A null `lease_ends` means released with nothing to recover. */
export const LOG_TABLES: readonly TableDefinition[] = [
  {
    name: 'fenbu_coordinator',
    create: [
      `create table if not exists fenbu_coordinator (
  name text primary key check (name ~ '^\\w+$'),
  epoch bigint not null,
  databases text[] not null,
  lease_ends timestamptz,
  lease_ms bigint
)`,
    ],
  },
  {
    name: 'fenbu_decision',
    create: [
      `create table if not exists fenbu_decision (
  transaction text collate "C" primary key,
  coordinator text not null,
  databases text[] not null,
  decided_at timestamptz not null default now()
)`,
    ],
  },
  {
    name: 'fenbu_saga',
    create: [
      `create table if not exists fenbu_saga (${SAGA_COLUMNS})`,
      'create index if not exists fenbu_saga_due on fenbu_saga (due_ms)',
    ],
  },
]

export const SAGA_SQL: SagaSql = {
  nowMs: CLOCK_MS,
  onDisk: POSTGRES_ON_DISK,
  entries: 'json_each_text($1::json)',
  isOpen: 'due_ms is null',
  // With `in`, the planner may join the list to a scan of the whole table.
  listed: 'where gid = any (array(select json_object_keys($1::json)))',
}

const LEASE_ENDS = `clock_timestamp() + $2::bigint * interval '1 ms'`

/** Shortens leases that end more than their duration from now: they were granted before the clock was set back. */
const CAP_LEASES = `capped as (
  update fenbu_coordinator set lease_ends = clock_timestamp() + lease_ms * interval '1 ms'
  where lease_ends > clock_timestamp() + lease_ms * interval '1 ms'
), `

/**
 * Acquires leases by raising the epoch, which waits for the previous owner's writes in flight and fences later
 * ones. Parameters: databases, lease in ms. Only a process that has all databases of a coordinator can recover it.
 */
function acquireSql(which: string, also = ''): string {
  return `with ${also}free as (
  select name from fenbu_coordinator as lease where databases <@ $1 and ${which} for update skip locked
)
update fenbu_coordinator as lease set epoch = ${nextEpochSql(STATEMENT_MS)},
  databases = $1, lease_ends = ${LEASE_ENDS}, lease_ms = $2::bigint
from free where lease.name = free.name returning lease.name, epoch::text, ${POSTGRES_ON_DISK}`
}

/** Parameters: databases, lease in ms. */
export const ACQUIRE_ANY: string = acquireSql(
  `(lease_ends is null or lease_ends < now()) and ${isReusableSql(STATEMENT_MS)} limit 1`,
)

/** Parameters: databases, lease in ms, ids that have prepared branches, ids to skip. */
export const ACQUIRE_EXPIRED: string = acquireSql(
  '(lease_ends < now() or (lease_ends is null and name = any($3::text[]))) and name <> all($4::text[])',
  CAP_LEASES,
)

/** Parameters: databases, lease in ms, coordinator id. */
export const CREATE_COORDINATOR: string = `insert into fenbu_coordinator
values ($3, ${STATEMENT_MS}, $1, ${LEASE_ENDS}, $2::bigint) returning name, epoch::text, ${POSTGRES_ON_DISK}`

/** Parameter: coordinator ids. */
export const KNOWN = 'select name from fenbu_coordinator where name = any($1::text[])'

/** Parameter: coordinator id. */
export const DECIDED = 'select transaction, databases from fenbu_decision where coordinator = $1'

/** The lock on the coordinator row serialises the write with a change of the epoch. */
const WITH_LEASE = `with lease as (
  select name, ${POSTGRES_ON_DISK} from fenbu_coordinator where name = $1 and epoch = $2::bigint for share
)`

/** Lists are passed as one space-separated string, which costs the driver and the server less than arrays. */
const ADD_DECISIONS = `insert into fenbu_decision (transaction, coordinator, databases)
select unnest(string_to_array($3, ' ')), name, string_to_array(unnest(string_to_array($4, ' ')), ',') from lease`

/**
 * Parameters: coordinator id, epoch, transactions that were certainly not written before, the comma-separated databases
 * of each. Returns rows if the lease is still owned.
 */
export const DECIDE: string = `${WITH_LEASE} ${ADD_DECISIONS} returning true`

/** The slower variant for decisions that may already be written. */
export const DECIDE_AGAIN: string = `${WITH_LEASE}, decided as (${ADD_DECISIONS} on conflict do nothing)
select name from lease`

/** Parameters: coordinator id, epoch, completed transactions as one string. */
export const FORGET: string = `${WITH_LEASE}, ended as (
  delete from fenbu_decision where transaction = any(string_to_array($3, ' ')) and coordinator in (select name from lease)
)
select name from lease`

/** Parameter: transactions. Returns those that have a commit decision. */
export const DECIDED_OF = 'select transaction from fenbu_decision where transaction = any($1::text[])'

/** Parameter: databases. Returns each coordinator with the databases that it needs beyond those. */
export const COORDINATORS = `select name, epoch, coalesce(lease_ends > now(), false) as lives, lease_ends is null as "isFinished",
  array(select unnest(databases) except select unnest($1::text[])) as missing
from fenbu_coordinator`

/** Parameters: database name, identities that are removed from live leases too. */
export const FORGET_IDENTITY = `update fenbu_coordinator set databases = array(
  select entry from unnest(databases) as entry
  where entry <> all($2::text[]) and (strpos(entry, $1::text || '@') <> 1 or lease_ends > now())
)`

/** Parameters: coordinator id, lease in ms, epoch. */
export const RENEW: string = `update fenbu_coordinator set lease_ends = ${LEASE_ENDS}
where name = $1 and epoch = $3::bigint returning name`

/** Parameters: coordinator id, epoch, whether nothing is left to recover. */
export const RELEASE = `update fenbu_coordinator set lease_ends = case when $3::boolean then null else now() end
where name = $1 and epoch = $2::bigint`
