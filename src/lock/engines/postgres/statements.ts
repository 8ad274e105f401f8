import { POSTGRES_ON_DISK } from '../../../platform/engines/index.ts'

/**
 * The statements on the lock tables of one schema. Each queue is one row, changed atomically. Its column `places` holds
 * the entries as `{ id, kind, token, ends, passed }`, plus `permits` for a semaphore; times are by the server's clock.
 * A token is the time in microseconds since 1970, or the last token plus one, so tokens increase even if an unused row
 * was swept. Every column is read as text, which the application's type parsers leave alone.
 */
export interface LockStatements {
  readonly domain: string
  /** Returns the server's time. */
  readonly clock: string
  /**
   * Queue, id, kind, TTL in ms, permits or null. Returns the entries; the new one is last unless it already existed.
   */
  readonly enqueue: string
  /** Queue. Returns the entries and the server's time. */
  readonly list: string
  /** Returns each queue that has entries, with the unexpired ones. */
  readonly listAll: string
  /** Queue, id. */
  readonly dequeue: string
  /** Queue, id. */
  readonly markGranted: string
  /** Queues, ids, TTL in ms. Returns each existing queue with its entries, which are null if its row is locked. */
  readonly renew: string
  /** Like `renew`, for one queue, and waits for its row. */
  readonly renewLocked: string
  /** Number of rows. Deletes up to that many unused rows from a random sample of the table's pages. */
  readonly sweep: string
  /** Queue, number of rows. Deletes the unused ones of the rows after that queue; returns the last queue that it examined. */
  readonly sweepAfter: string
  /** Key. */
  readonly loadRecord: string
  /** Key, text. */
  readonly makeRecord: string
  /** Key, text, version. */
  readonly storeRecord: string
}

/** Constant within a statement, so that an entry counts as expired either everywhere in it or nowhere. */
const NOW_MS = '(extract(epoch from statement_timestamp()) * 1000)::bigint'
/** The actual time, which includes any wait for row locks. */
const CLOCK_MS = '(extract(epoch from clock_timestamp()) * 1000)::bigint'
const NOW_US = '(extract(epoch from statement_timestamp()) * 1000000)::bigint'

/**
 * The row's unexpired entries that meet `condition`, each mapped by `expression`. Both refer to an entry as `place`.
 */
function entriesWith(expression: string, condition: string): string {
  return `(select coalesce(jsonb_agg(${expression} order by number), '[]')
  from jsonb_array_elements(queues.places) with ordinality as listed(place, number)
  where (place->>'ends')::bigint > ${NOW_MS} and ${condition})`
}

function newEntry(token: string): string {
  return `jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
    'id', $2::text, 'kind', $3::text, 'permits', $5::int,
    'token', (${token})::text, 'ends', ${CLOCK_MS} + $4::bigint, 'passed', false)))`
}

const NEXT_TOKEN = `greatest(queues.token + 1, ${NOW_US})`
const IS_KNOWN = `${entriesWith('place', "place->>'id' = $2")} <> '[]'`

/** Size of the sample that a sweep reads, since `used_at` has no index. A smaller table is read in full. */
const SAMPLE_BYTES = 2 * 1024 * 1024

/** No enqueue or dequeue for a day, and no live entry. A holder that crashed leaves an expired one behind. */
const IS_UNUSED = `used_at < now() - interval '1 day' and ${entriesWith('place', 'true')} = '[]'`

/** A statement fails if it waits longer for a locked row, in ms. Meanwhile it occupies the connection of all locks. */
const ROW_WAIT_MS = 100

/** `schema` is a quoted identifier. */
export function lockStatements(schema: string): LockStatements {
  const [locks, records] = [`${schema}.fenbu_lock`, `${schema}.fenbu_lock_record`]
  // As an uncorrelated subquery, it is evaluated before any row is locked.
  const limitWait = `(select set_config('lock_timeout', '${ROW_WAIT_MS}', true)) is not null`
  const renewedEntries = entriesWith(
    `case when place->>'id' = any($2) then place || jsonb_build_object('ends', ${CLOCK_MS} + $3::bigint) else place end`,
    'true',
  )
  return {
    domain: `select domain from ${schema}.fenbu_lock_domain`,
    clock: `select ${CLOCK_MS}::text as now`,
    enqueue: `insert into ${locks} as queues (queue, token, places, used_at)
select $1::text, ${NOW_US}, ${newEntry(NOW_US)}, now() where ${limitWait}
on conflict (queue) do update set
  token = case when ${IS_KNOWN} then queues.token else ${NEXT_TOKEN} end,
  places = ${entriesWith('place', 'true')} || case when ${IS_KNOWN} then '[]' else ${newEntry(NEXT_TOKEN)} end,
  used_at = now()
returning places::text`,
    list: `select ${entriesWith('place', 'true')}::text as places, ${NOW_MS}::text as now
from ${locks} as queues where queue = $1`,
    listAll: `select queue, ${entriesWith('place', 'true')}::text as places from ${locks} queues where queues.places <> '[]'`,
    dequeue: `with changed as (
  update ${locks} as queues set places = ${entriesWith('place', `place->>'id' <> $2`)}, used_at = now()
  where queue = $1 and ${limitWait} returning places
)
select pg_notify('fenbu_lock_' || $2, '') from changed where places <> '[]'`,
    markGranted: `with changed as (
  update ${locks} as queues
  set places = ${entriesWith(`case when place->>'id' = $2 then place || '{"passed":true}' else place end`, 'true')}
  where queue = $1 and ${limitWait} returning places
)
select pg_notify('fenbu_lock_' || $2, '') from changed`,
    renew: `with renewed as (
  update ${locks} as queues set places = ${renewedEntries}
  where queue = any(array(select queue from ${locks} where queue = any($1) for update skip locked))
  returning queue, places
)
select queue, renewed.places::text from ${locks} as stored left join renewed using (queue) where queue = any($1)`,
    renewLocked: `update ${locks} as queues set places = ${renewedEntries}
where queue = $1 and ${limitWait} returning places::text`,
    sweep: `delete from ${locks} where queue = any(array(
  select queue from ${locks} as queues
  tablesample system (least(100, 100.0 * ${SAMPLE_BYTES} / (select pg_relation_size(tableoid) from ${locks} limit 1)))
  where ${IS_UNUSED} limit $1 for update skip locked))`,
    sweepAfter: `with batch as (select queue from ${locks} where queue > $1 order by queue limit $2),
swept as (
  delete from ${locks} where queue = any(array(
    select queue from ${locks} as queues where queue in (select queue from batch) and ${IS_UNUSED} for update skip locked))
)
select max(queue) as last, count(*)::text as examined from batch`,
    loadRecord: `select text, version::text from ${records} where key = $1`,
    makeRecord: `insert into ${records} select $1::text, $2::text, 1 where ${limitWait} on conflict do nothing
returning version::text, ${POSTGRES_ON_DISK}`,
    storeRecord: `update ${records} set text = $2, version = version + 1
where key = $1 and version = $3::bigint and ${limitWait}
returning version::text, ${POSTGRES_ON_DISK}`,
  }
}
