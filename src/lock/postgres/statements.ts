import { POSTGRES_ON_DISK } from '../../engines/index.ts'

/**
 * One row for each queue, changed in one step by whoever comes, goes or lives on; a place is `{ id, kind, token, ends,
 * passed }`, its times by the clock of the server; that of a semaphore has `permits`, too. Tokens are microseconds since
 * 1970, or one more than the last: so they rise even where the row of a lock that nobody used for long was removed meanwhile.
 */
export const SCHEMA = `begin;
select pg_advisory_xact_lock(hashtext('fenbu_lock'));
create table if not exists fenbu_lock (
  queue text primary key,
  token bigint not null,
  places jsonb not null,
  used_at timestamptz not null
);
create table if not exists fenbu_lock_record (
  key text primary key,
  text text not null,
  version bigint not null
);
create table if not exists fenbu_lock_domain (domain text primary key);
insert into fenbu_lock_domain select gen_random_uuid() where not exists (select from fenbu_lock_domain);
commit`

export const IS_THERE = `select to_regclass('fenbu_lock_domain') is not null as there`
export const DOMAIN = 'select domain from fenbu_lock_domain'
export const FORGET_UNUSED = `delete from fenbu_lock where places = '[]' and used_at < now() - interval '1 day'`

/** One moment for all of a statement: a place that counts as ended does so everywhere in it. */
const NOW_MS = '(extract(epoch from statement_timestamp()) * 1000)::bigint'
/** Later than that by what the statement waited for others. */
const CLOCK_MS = '(extract(epoch from clock_timestamp()) * 1000)::bigint'
const NOW_US = '(extract(epoch from statement_timestamp()) * 1000000)::bigint'

/** The places of a row, changed by an expression over `place`, without those that the condition leaves out. */
function placesWith(expression: string, condition: string): string {
  return `(select coalesce(jsonb_agg(${expression} order by number), '[]')
  from jsonb_array_elements(queues.places) with ordinality as listed(place, number)
  where (place->>'ends')::bigint > ${NOW_MS} and ${condition})`
}

function newPlace(token: string): string {
  return `jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
    'id', $2::text, 'kind', $3::text, 'permits', $5::int,
    'token', (${token})::text, 'ends', ${CLOCK_MS} + $4::bigint, 'passed', false)))`
}

const NEXT_TOKEN = `greatest(queues.token + 1, ${NOW_US})`
const IS_KNOWN = `${placesWith('place', "place->>'id' = $2")} <> '[]'`

/** Queue, id, kind, life in ms, permits or null: the places with the own one, which is the last unless it was there. */
export const ENTER: string = `insert into fenbu_lock as queues (queue, token, places, used_at)
values ($1, ${NOW_US}, ${newPlace(NOW_US)}, now())
on conflict (queue) do update set
  token = case when ${IS_KNOWN} then queues.token else ${NEXT_TOKEN} end,
  places = ${placesWith('place', 'true')} || case when ${IS_KNOWN} then '[]' else ${newPlace(NEXT_TOKEN)} end,
  used_at = now()
returning places`

/** Queue. With the time of the server, which the ends of the places are told in. */
export const LOOK: string = `select ${placesWith('place', 'true')} as places, ${NOW_MS} as now
from fenbu_lock as queues where queue = $1`

/** Queue, id. */
export const LEAVE: string = `with changed as (
  update fenbu_lock as queues set places = ${placesWith('place', `place->>'id' <> $2`)}, used_at = now()
  where queue = $1 returning places
)
select pg_notify('fenbu_lock_' || $2, '') from changed where places <> '[]'`

/** Queue, id. */
export const PASS: string = `with changed as (
  update fenbu_lock as queues
  set places = ${placesWith(`case when place->>'id' = $2 then place || '{"passed":true}' else place end`, 'true')}
  where queue = $1 returning places
)
select pg_notify('fenbu_lock_' || $2, '') from changed`

/** Queues, ids, life in ms. Rows are locked in one order, so that two who renew never wait for each other. */
export const RENEW: string = `update fenbu_lock as queues
set places = ${placesWith(
  `case when place->>'id' = any($2) then place || jsonb_build_object('ends', ${CLOCK_MS} + $3::bigint) else place end`,
  'true',
)}
where queue in (select queue from fenbu_lock where queue = any($1) order by queue for update)
returning places`

/** Key. Versions are 64-bit numbers, which the driver gives as text. */
export const LOAD_RECORD = 'select text, version from fenbu_lock_record where key = $1'

/** Key, text. */
export const MAKE_RECORD: string = `insert into fenbu_lock_record values ($1, $2, 1) on conflict do nothing
returning version, ${POSTGRES_ON_DISK}`

/** Key, text, version. */
export const STORE_RECORD: string = `update fenbu_lock_record set text = $2, version = version + 1
where key = $1 and version = $3::bigint
returning version, ${POSTGRES_ON_DISK}`
