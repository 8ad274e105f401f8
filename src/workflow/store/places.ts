// The places of `perKey`. A run that has one holds a unique value of `mutex`, and the others of its key wait in the index `key`.
import type { Place, RunKey } from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { RUN_SQL } from './dialects.ts'
import { IS_KEYED } from './queues.ts'
import { INDEXES, keyHashOf, Parameters, placeMutexOf, unindexed } from './table.ts'

/** The highest index of a place, which is also the last as text. */
const INDEX_MAX = 999
/** Most keys that one statement looks up. */
export const KEYS_MAX = 128

interface Holder extends RunKey {
  readonly mutex: string
}

/** A run that waits for a place. */
export interface Waiter extends RunKey {
  readonly hash: string
  readonly seq: number
}

/** By the hash of each key: the indexes of its places that are taken. */
export async function takenPlaces(
  database: WorkflowDatabase,
  query: Query,
  hashes: readonly string[],
): Promise<ReadonlyMap<string, readonly number[]>> {
  const taken = new Map(hashes.map((hash): [string, number[]] => [hash, []]))
  for (const { mutex } of await holdersOf(database, query, hashes)) {
    const [, hash = '', index] = mutex.split(' ')
    taken.get(hash)?.push(Number(index))
  }
  return taken
}

/** The ids of the runs that have the places of a key. It needs only the privilege `select`. */
export async function holderIdsOf(
  database: WorkflowDatabase,
  name: string,
  key: Place['key'],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const holders = await holdersOf(database, database.rangeQuery(signal), [keyHashOf(name, key)])
  return holders.map(({ id }) => id).sort()
}

/** The first runs that wait for each key, in the order of their starts. `counts` has their number by the hash of the key. */
export async function firstWaiters(
  database: WorkflowDatabase,
  query: Query,
  name: string,
  counts: ReadonlyMap<string, number>,
): Promise<readonly Waiter[]> {
  const parameters = new Parameters()
  const source = keyedSource(database, parameters.of(name))
  const parts = [...counts].map(
    ([hash, count]) =>
      `select id, key_hash, seq from ${source} and key_hash = ${parameters.of(hash)} order by seq, id limit ${count}`,
  )
  const rows = await queryUnion<{ id: string; key_hash: string; seq: unknown }>(
    query,
    'id, key_hash, seq',
    parts,
    parameters,
  )
  return rows
    .map(({ id, key_hash: hash, seq }) => ({ name, id, hash, seq: Number(seq) }))
    .sort((a, b) => a.seq - b.seq)
}

/** The hashes of the next keys that have waiting runs. It reads `KEYS_MAX` runs, and the next call skips the rest of their keys. */
export async function awaitedKeysAfter(
  database: WorkflowDatabase,
  name: string,
  after: string,
  signal: AbortSignal,
): Promise<{ readonly hashes: readonly string[]; readonly isLast: boolean }> {
  const text = `select key_hash from ${keyedSource(database, '$1')} and key_hash > $2 order by key_hash, seq, id limit ${KEYS_MAX}`
  const rows = await database.queryRange<{ key_hash: string }>(text, [name, after], signal)
  return { hashes: [...new Set(rows.map((row) => row.key_hash))], isLast: rows.length < KEYS_MAX }
}

/** Runs queries that each have their own order and limit as one statement. `columns` are those that each returns. */
export async function queryUnion<Row>(
  query: Query,
  columns: string,
  parts: readonly string[],
  { values }: Parameters,
): Promise<readonly Row[]> {
  if (parts.length === 0) return []

  // The limit overrides `sql_select_limit` of MySQL.
  const selects = parts.map((part, index) => `select ${columns} from (${part}) as part${index}`)
  return query<Row>(`${selects.join(' union all ')} limit 1000000`, values)
}

/** A process that does not know the column `key_hash` leaves it as it is, so the queue decides whether a run still waits. */
function keyedSource({ dialect, table }: WorkflowDatabase, name: string): string {
  return `${table} ${RUN_SQL[dialect].using(INDEXES.key.name)} where name = ${name} and key_hash is not null and ${unindexed(IS_KEYED)}`
}

function holdersOf(
  { table }: WorkflowDatabase,
  query: Query,
  hashes: readonly string[],
): Promise<readonly Holder[]> {
  const parameters = new Parameters()
  const parts = hashes.map((hash) => {
    const isPlace = `mutex between ${parameters.of(placeMutexOf(hash, 0))} and ${parameters.of(placeMutexOf(hash, INDEX_MAX))}`
    return `select name, id, mutex from ${table} where ${isPlace} order by mutex limit ${INDEX_MAX + 1}`
  })
  return queryUnion(query, 'name, id, mutex', parts, parameters)
}
