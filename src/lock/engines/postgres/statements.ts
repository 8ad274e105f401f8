import { POSTGRES_ON_DISK, postgresLiteral } from '../../../sql/connection/index.ts'
import { CLOCK_MS, creationLock, STATEMENT_MS, STATEMENT_US } from '../../../sql/index.ts'
import type { RowChange } from '../sql/lock-rows.ts'

/**
 * The statements on the lock tables of one schema. Each queue is one row, changed atomically. Its column `places` holds
 * the entries as `{ id, kind, process, token, ends, passed }`, plus `permits` for a semaphore and `waitedMs` after a backlog; times are by the server's clock.
 * A token is the time in microseconds since 1970, or the last token plus one, so tokens increase even if an unused row
 * was swept. Every column is read as text, which the application's type parsers leave alone.
 */
export interface LockStatements {
  readonly domain: string
  /** Stores the domain unless there is one. */
  createDomain(id: string): string
  /** Returns the server's time. */
  readonly clock: string
  /**
   * Queues, a JSON object with the `RowChange` of each, and one whose keys are the ids for an excerpt. Returns each changed queue with
   * an excerpt of its entries and the token domain.
   */
  readonly change: Write
  /** Like `change`, which ignores `isTry`. PostgreSQL needs longer to plan and to run this one. */
  readonly changeWithTryLocks: Write
  /** Queues. Returns each existing one with its entries. */
  readonly list: string
  /** Queues, and a JSON object whose keys are ids. Returns each existing queue with an excerpt of its entries. */
  readonly poll: string
  /** Returns each queue that has entries, with the unexpired ones. */
  readonly listAll: string
  /** Queues, ids, TTL in ms. Returns each existing queue with its renewed entries, which are null if its row is locked. */
  readonly renew: string
  /** Number of rows. Deletes up to that many unused rows from a random sample of the table's pages. */
  readonly sweep: string
  /** Queue, number of rows. Deletes the unused ones of the rows after that queue; returns the last queue that it examined. */
  readonly sweepAfter: string
  /** Keys. */
  readonly loadRecords: string
  /** Keys, texts, expected versions or nulls. Returns each key with its new version, which is null after a conflict. */
  readonly storeRecords: Write
  /** Keys, amounts. Returns each key with its sum, which is null if the record is absent or the sum too large. */
  readonly addToRecords: Write
}

/** The two forms of a statement that changes rows. */
interface Write {
  /** Waits for its row until a lock timeout. */
  readonly one: string
  /** Skips the rows that are locked, and leaves them out of its result. */
  readonly several: string
}

/**
 * The row's unexpired entries that meet `condition`, each mapped by `expression`. Both refer to an entry as `place`.
 */
function entriesWith(expression: string, condition: string): string {
  return `(select coalesce(jsonb_agg(${expression} order by number), '[]')
  from jsonb_array_elements(queues.places) with ordinality as listed(place, number)
  where (place->>'ends')::bigint > ${STATEMENT_MS} and ${condition})`
}

/** A queue with more entries is returned as an excerpt. */
const WHOLE_QUEUE_MAX = 8

/**
 * The excerpt of a list of entries that `LockRows` describes, as text. The keys of the object `ids` name the entries to include. No
 * entry is granted behind a writer, or behind as many entries as the head of a semaphore has permits.
 */
function excerptOf(entries: string, ids: string): string {
  const listed = `jsonb_array_elements(${entries}) with ordinality as listed(place, number)`
  const firstWriter = `select number from ${listed} where place->>'kind' = 'exclusive' order by number limit 1`
  const granted = `case ${entries}->0->>'kind' when 'exclusive' then 1 when 'permit' then (${entries}->0->>'permits')::int
    else coalesce((${firstWriter}), jsonb_array_length(${entries})) end`
  const isIncluded = `number <= (select ${granted}) or number = (select jsonb_array_length(${entries}))
    or ${ids}::jsonb->(place->>'id') is not null`
  return `(case when jsonb_array_length(${entries}) <= ${WHOLE_QUEUE_MAX} then ${entries} else (
  select jsonb_agg(place || jsonb_build_object('position', number - 1) order by number) from ${listed} where ${isIncluded}
) end)::text`
}

/** The `RowChange` of the current row. */
const CHANGE = '($2::jsonb->queues.queue)'
const ADDITIONS = `jsonb_array_length(${CHANGE}->'add')`
const NEXT_TOKEN = `greatest(queues.token + 1, ${STATEMENT_US})`
/** True if the row gets the entries that were already computed for inserting it. */
const IS_LIKE_NEW = `queues.places = '[]' and queues.token < ${STATEMENT_US}`

/** A part of the row's change. As a subquery it is extracted once, and not for each entry. */
function partOfChange(name: keyof RowChange): string {
  return `(select ${CHANGE}->'${name}')`
}

/** The row's entries after its removals, grants and renewals. Most stay as they are, and rebuilding one is slow. */
const KEPT_ENTRIES = entriesWith(
  `case when ${partOfChange('grant')} @> (place->'id') or ${partOfChange('renew')}->(place->>'id') is not null
  then place || jsonb_strip_nulls(jsonb_build_object(
    'passed', nullif(${CHANGE}->'grant' @> (place->'id'), false),
    'ends', ${CLOCK_MS} + (${CHANGE}->'renew'->>(place->>'id'))::bigint))
  else place end`,
  `not ${partOfChange('remove')} @> (place->'id')`,
)

/** Builds the list of the entries `kept`, followed by the row's additions. */
type Append = (kept: string, firstToken: string) => string

/** The stored entry for an element of `add`. */
function newEntry(request: string, token: string): string {
  return `((${request}->'entry') || jsonb_build_object(
    'token', (${token})::text, 'ends', ${CLOCK_MS} + (${request}->>'ttlMs')::bigint, 'passed', false))`
}

/** `added` is a query that refers to `kept`, which `offset 0` makes PostgreSQL compute once. */
function concatenated(kept: string, added: string): string {
  return `(select kept || (${added}) from (select ${kept} as kept offset 0) as earlier)`
}

function appendAll(kept: string, firstToken: string): string {
  const added = `select coalesce(jsonb_agg(${newEntry('request', `${firstToken} + number - 1`)} order by number), '[]')
  from jsonb_array_elements(${CHANGE}->'add') with ordinality as requests(request, number)
  where not kept @> jsonb_build_array(request->'entry')`
  return concatenated(kept, added)
}

/** The query is recursive because each try-lock depends on the additions before it. */
function appendUnlessRefused(kept: string, firstToken: string): string {
  const request = `(${CHANGE}->'add'->done)`
  const entry = `(${request}->'entry')`
  // This must agree with `statusOf`.
  const mustWait = `exists (select from jsonb_array_elements(kept || added) with ordinality as ahead(place, number)
    where place->>'kind' = 'exclusive' or not place @> (${entry} - 'id' - 'process' - 'waitedMs') or number >= (${entry}->>'permits')::int)`
  const isLeftOut = `kept @> jsonb_build_array(${entry}) or (${request}->>'isTry' = 'true' and ${mustWait})`

  const added = `with recursive steps(done, added) as (
    select 0, '[]'::jsonb
    union all
    select done + 1, case when ${isLeftOut} then added else added || ${newEntry(request, `${firstToken} + done`)} end
    from steps where done < ${ADDITIONS})
  select added from steps where done = ${ADDITIONS}`
  return concatenated(kept, added)
}

/** Size of the sample that a sweep reads, since `used_at` has no index. A smaller table is read in full. */
const SAMPLE_BYTES = 2 * 1024 * 1024

/** No enqueue or dequeue for a day, and no live entry. A holder that crashed leaves an expired one behind. */
const IS_UNUSED = `used_at < now() - interval '1 day' and ${entriesWith('place', 'true')} = '[]'`

/** A statement fails if it waits longer for a locked row, in ms. Meanwhile it occupies the connection of all locks. */
const ROW_WAIT_MS = 100

/** Builds both forms of a statement on the rows whose column `key` is in `$1`. `statement` gets the condition for writing a row. */
function writeOf(table: string, key: string, statement: (isWritable: string) => string): Write {
  // As an uncorrelated subquery, it is evaluated before any row is locked.
  const limitWait = `(select set_config('lock_timeout', '${ROW_WAIT_MS}', true)) is not null`
  const existing = `select ${key} from ${table} where ${key} = any($1::text[])`
  const isUnlocked = `(${key} = any(array(${existing} for update skip locked)) or ${key} <> all(array(${existing})))`
  return { one: statement(limitWait), several: statement(`${limitWait} and ${isUnlocked}`) }
}

/** `schema` is a quoted identifier. */
export function lockStatements(schema: string): LockStatements {
  const locks = `${schema}.fenbu_lock`
  const records = `${schema}.fenbu_lock_record`
  const domain = `select domain from ${schema}.fenbu_lock_domain limit 1`
  const renewedEntries = entriesWith(
    `case when place->>'id' = any($2) then place || jsonb_build_object('ends', ${CLOCK_MS} + $3::bigint) else place end`,
    'true',
  )

  // New rows cannot be skipped, so they are inserted in a fixed order, which avoids deadlocks. The subquery in `unnest`
  // hides the number of rows, which would make PostgreSQL plan the prepared statement again for each call.
  const changeWith = (append: Append): Write =>
    writeOf(
      locks,
      'queue',
      (isWritable) => `insert into ${locks} as queues (queue, token, places, used_at)
select queue, ${STATEMENT_US} + ${ADDITIONS} - 1, case when ${ADDITIONS} = 0 then '[]' else ${append("'[]'::jsonb", STATEMENT_US)} end, now()
from unnest((select $1::text[])) as queues(queue) where ${isWritable} order by queue
on conflict (queue) do update set
  token = ${NEXT_TOKEN} + ${ADDITIONS} - 1, used_at = now(),
  places = case when ${IS_LIKE_NEW} then excluded.places else ${append(KEPT_ENTRIES, NEXT_TOKEN)} end
returning queue, ${excerptOf('places', '$3')} as places, (${domain})`,
    )

  return {
    domain,
    // The creation of the tables takes the same advisory lock. Read committed shows the row of the previous lock holder.
    createDomain: (id) => `set transaction isolation level read committed;
select ${creationLock('fenbu_lock')};
insert into ${schema}.fenbu_lock_domain select ${postgresLiteral(id)} where not exists (${domain})`,
    clock: `select ${CLOCK_MS}::text as now`,
    change: changeWith(appendAll),
    changeWithTryLocks: changeWith(appendUnlessRefused),
    list: `select queue, ${entriesWith('place', 'true')}::text as places from ${locks} as queues where queue = any($1)`,
    poll: `select queue, ${excerptOf('live', '$2')} as places
from (select queue, ${entriesWith('place', 'true')} as live from ${locks} as queues where queue = any($1) offset 0) as found`,
    listAll: `select queue, ${entriesWith('place', 'true')}::text as places from ${locks} queues where queues.places <> '[]'`,
    renew: `with renewed as (
  update ${locks} as queues set places = ${renewedEntries}
  where queue = any(array(select queue from ${locks} where queue = any($1) for update skip locked))
  returning queue, ${entriesWith('place', "place->>'id' = any($2)")} as places
)
select queue, renewed.places::text from ${locks} as stored left join renewed using (queue) where queue = any($1)`,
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
    loadRecords: `select key, text, version::text from ${records} where key = any($1)`,
    storeRecords: writeOf(
      records,
      'key',
      (isWritable) => `with writes as (
  select * from unnest($1::text[], $2::text[], $3::bigint[]) as given(key, text, expected) where ${isWritable}
), created as (
  insert into ${records} select key, text, 1 from writes where expected is null order by key on conflict do nothing
  returning key, version, ${POSTGRES_ON_DISK}
), updated as (
  update ${records} as stored set text = writes.text, version = version + 1
  from writes where stored.key = writes.key and version = expected
  returning stored.key, version, ${POSTGRES_ON_DISK}
)
select key, version::text from writes left join (table created union all table updated) as written using (key)`,
    ),
    // Other records are not numbers, and only `case` keeps the planner from casting them before it compares keys.
    addToRecords: writeOf(
      records,
      'key',
      (isWritable) => `with additions as (
  select * from unnest($1::text[], $2::numeric[]) as given(key, amount) where ${isWritable}
), updated as (
  update ${records} as stored set text = (text::numeric + amount)::text, version = version + 1
  from additions where stored.key = additions.key
    and case when stored.key = additions.key then text::numeric + amount <= ${Number.MAX_SAFE_INTEGER} end
  returning stored.key, text, ${POSTGRES_ON_DISK}
)
select key, text as sum from additions left join updated using (key)`,
    ),
  }
}
