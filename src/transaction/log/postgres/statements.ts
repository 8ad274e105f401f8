import { POSTGRES_ON_DISK } from '../../../engines/index.ts'
import { SAGA_COLUMNS, type SagaSql } from '../sql-saga-log.ts'

/** A coordinator without `lease_ends` was left in good order. The unique index makes the epoch a key for row locks. */
export const SCHEMA: string = `begin;
select pg_advisory_xact_lock(hashtext('fenbu_coordinator'));
create table if not exists fenbu_coordinator (
  name text primary key check (name ~ '^\\w+$'),
  epoch bigint not null,
  databases text[] not null,
  lease_ends timestamptz
);
alter table fenbu_coordinator add column if not exists lease_ms bigint;
create unique index if not exists fenbu_coordinator_epoch on fenbu_coordinator (name, epoch);
create table if not exists fenbu_decision (
  transaction text collate "C" primary key,
  coordinator text not null,
  databases text[] not null,
  decided_at timestamptz not null default now()
);
create table if not exists fenbu_saga (${SAGA_COLUMNS});
create index if not exists fenbu_saga_due on fenbu_saga (due_ms);
commit`

/** Asks for what was added to the schema last. */
export const IS_THERE = `select to_regclass('fenbu_coordinator_epoch') is not null and exists (
  select from pg_attribute where attrelid = to_regclass('fenbu_coordinator') and attname = 'lease_ms'
) as there`

export const SAGA_SQL: SagaSql = {
  nowMs: '(extract(epoch from clock_timestamp()) * 1000)::bigint',
  onDisk: POSTGRES_ON_DISK,
}

const LEASE_ENDS = `clock_timestamp() + $2::bigint * interval '1 ms'`

/**
 * Raises the epoch of offices, and with it shuts out who held them: writes that are under way have ended when this has.
 * Databases, lease in ms; only who knows all databases of an office can finish its work.
 */
function acquireSql(which: string): string {
  return `with free as (
  select name from fenbu_coordinator where databases <@ $1 and ${which} for update skip locked
)
update fenbu_coordinator as office set epoch = epoch + 1, databases = $1, lease_ends = ${LEASE_ENDS}, lease_ms = $2::bigint
from free where office.name = free.name returning office.name, epoch::text, ${POSTGRES_ON_DISK}`
}

/** Databases, lease in ms. */
export const ACQUIRE_ANY: string = acquireSql('(lease_ends is null or lease_ends < now()) limit 1')

/** Databases, lease in ms, names of which there is something left, names that are not wanted. */
export const ACQUIRE_EXPIRED: string = acquireSql(
  '(lease_ends < now() or (lease_ends is null and name = any($3::text[]))) and name <> all($4::text[])',
)

/** Databases, lease in ms. */
export const CREATE_COORDINATOR: string = `insert into fenbu_coordinator
values (replace(gen_random_uuid()::text, '-', ''), 1, $1, ${LEASE_ENDS}, $2::bigint) returning name, epoch::text, ${POSTGRES_ON_DISK}`

/** A lease of which more is left than it is long was given before the clock was set back. */
export const CAP_LEASES = `update fenbu_coordinator set lease_ends = clock_timestamp() + lease_ms * interval '1 ms'
where lease_ends > clock_timestamp() + lease_ms * interval '1 ms'`

/** Names. */
export const KNOWN = 'select name from fenbu_coordinator where name = any($1::text[])'

/** Name. */
export const DECIDED = 'select transaction, databases from fenbu_decision where coordinator = $1'

/** The lock on the row of the office makes what is written and a change of the epoch wait for each other. */
const WITH_LEASE = `with office as (
  select name, ${POSTGRES_ON_DISK} from fenbu_coordinator where name = $1 and epoch = $2::bigint for share
)`

/** Lists travel as one text with spaces, which costs driver and server less than arrays. */
const ADD_DECISIONS = `insert into fenbu_decision (transaction, coordinator, databases)
select unnest(string_to_array($3, ' ')), name, string_to_array(unnest(string_to_array($4, ' ')), ',') from office`

/**
 * Name, epoch, transactions that commit and were surely not written before, the databases of each with commas. Gives rows
 * if the office is held.
 */
export const DECIDE: string = `${WITH_LEASE} ${ADD_DECISIONS} returning true`

/** The same for those that may have been written, which costs the server more. */
export const DECIDE_AGAIN: string = `${WITH_LEASE}, decided as (${ADD_DECISIONS} on conflict do nothing)
select name from office`

/** Name, epoch, transactions that have ended. */
export const FORGET: string = `${WITH_LEASE}, ended as (
  delete from fenbu_decision where transaction = any($3::text[]) and coordinator in (select name from office)
)
select name from office`

/** Transactions: those of them that are committed. */
export const DECIDED_OF = 'select transaction from fenbu_decision where transaction = any($1::text[])'

/** Databases: offices, and which others whoever takes one must know. */
export const COORDINATORS = `select name, epoch, coalesce(lease_ends > now(), false) as lives, lease_ends is null as "isFinished",
  array(select unnest(databases) except select unnest($1::text[])) as missing
from fenbu_coordinator`

/** The name of a database. */
export const FORGET_IDENTITY = `update fenbu_coordinator
set databases = array(select entry from unnest(databases) as entry where strpos(entry, $1::text || '@') <> 1)
where lease_ends is null or lease_ends <= now()`

/** Name, lease in ms, epoch. */
export const RENEW: string = `update fenbu_coordinator set lease_ends = ${LEASE_ENDS}
where name = $1 and epoch = $3::bigint returning name`

/** Name, epoch, whether nothing is left to do. */
export const RELEASE = `update fenbu_coordinator set lease_ends = case when $3::boolean then null else now() end
where name = $1 and epoch = $2::bigint`
