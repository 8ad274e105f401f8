// The places of `perKey`. A run that has one holds a unique value of `mutex`, and the others of its key are parked in a queue of
// their own. docs/internals/workflows.md explains why no parked run is left behind.
import { randomUUID } from 'node:crypto'
import { isFenbuError } from '../../platform/base/index.ts'
import {
  type HeldPlace,
  keptIndexOf,
  parked,
  type Run,
  type RunKey,
  unparked,
  type Write,
  withPlace,
} from '../core/index.ts'
import type { Query, WorkflowDatabase } from './database.ts'
import { byKey, RUN_SQL, replaceRun, runAlone } from './dialects.ts'
import {
  keyHashOf,
  Parameters,
  parkedQueueOf,
  placeMutexOf,
  RUN_COLUMNS,
  type RunRow,
  runOf,
  unindexed,
} from './table.ts'

/** A run that has a place or waits for one. */
interface Member extends RunKey {
  readonly mutex: string | null
  readonly queue: string | null
}

const MEMBER_COLUMNS = 'name, id, mutex, queue'

/** Gives a place to the earliest parked run of its key. False if there is none. `query` belongs to a transaction. */
export async function passPlaceOn(
  database: WorkflowDatabase,
  query: Query,
  name: string,
  { key, index }: HeldPlace,
): Promise<boolean> {
  const queue = parkedQueueOf(keyHashOf(name, key))
  const unreadable: RunKey[] = []

  // MySQL would repeat the result of a plain read. A locking one also locks a gap, so it is used only after a conflict.
  for (let suffix = ''; ; suffix = RUN_SQL[database.dialect].readToReplace) {
    const parameters = new Parameters()
    const isParked = `queue = ${parameters.of(queue)} and ${unindexed(`not ${parameters.isAnyOf(unreadable)}`)}`
    const text = `select ${RUN_COLUMNS} from ${database.table} where ${isParked} order by due_ms, id limit 1 ${suffix}`
    const [row] = await query<RunRow>(text, parameters.values)
    if (row === undefined) return false

    try {
      const run = unparked(runOf(row), index, database.clock.nowMs())
      if (await replaceRun(database, query, writeOf(run))) return true
    } catch (error) {
      // A damaged run must not keep the holder from ending.
      if (!isFenbuError(error, 'WORKFLOW_RECORD_UNREADABLE')) throw error
      unreadable.push(row)
    }
  }
}

/**
 * Gives a claimed run a place of its key, or else parks it, and returns the row. Undefined if another process has changed one
 * of the rows first.
 */
export async function tryPlace(
  database: WorkflowDatabase,
  run: Run,
  { key, limit }: Omit<HeldPlace, 'index'>,
  signal: AbortSignal,
): Promise<Run | undefined> {
  const hash = keyHashOf(run.name, key)
  const mutexes = Array.from({ length: limit }, (_, index) => placeMutexOf(hash, index))
  const { holders, lastParked } = await readMembers(database, hash, mutexes, signal)
  const taken = new Set(holders.map(({ mutex }) => mutex))
  const free = [...mutexes.keys()].filter((index) => !taken.has(placeMutexOf(hash, index)))

  /** Runs a write that takes a place, which another process may take at the same time. */
  async function unlessTaken(index: number, writing: Promise<boolean>): Promise<boolean | undefined> {
    try {
      return await writing
    } catch (error) {
      // Not every ORM passes on a duplicate key in a form that can be recognised.
      if (isFenbuError(error)) throw error
      const now = await readMembers(database, hash, [placeMutexOf(hash, index)], signal)
      if (now.holders.length === 0) throw error
      return undefined
    }
  }

  // Places are free beside parked runs after a deploy has raised the limit, or if a holder was deleted by hand.
  for (let [index] = free; lastParked && index !== undefined; [index] = free) {
    const place = { key, limit, index }
    const passing = database.transaction((query) => passPlaceOn(database, query, run.name, place), signal)
    const isPassed = await unlessTaken(index, passing)
    if (isPassed === undefined) return undefined
    if (!isPassed) break
    free.shift()
  }

  const index = keptIndexOf(run.record, limit) ?? free[0]
  if (index !== undefined) {
    const write = writeOf(withPlace(run, { key, limit, index }))
    const writing = runAlone(database, 'replace', (query) => replaceRun(database, query, write), signal)
    return (await unlessTaken(index, writing)) ? write.run : undefined
  }

  const write = writeOf(parked(run, key, limit))
  const isParked = await parkBehind(database, lastParked ? [lastParked] : holders, write, signal)
  return isParked ? write.run : undefined
}

/** The ids of the runs that have the places of a key. It needs only the privilege `select`. */
export async function holderIdsOf(
  database: WorkflowDatabase,
  name: string,
  { key, limit }: Omit<HeldPlace, 'index'>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const parameters = new Parameters()
  const hash = keyHashOf(name, key)
  const mutexes = Array.from({ length: limit }, (_, index) => parameters.of(placeMutexOf(hash, index)))
  const text = `select id from ${database.table} where mutex in (${mutexes})`
  return (await database.query<RunKey>(text, parameters.values, signal)).map(({ id }) => id).sort()
}

/** One statement reads both, so they belong to one snapshot. */
async function readMembers(
  database: WorkflowDatabase,
  hash: string,
  mutexes: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly holders: readonly Member[]; readonly lastParked: Member | undefined }> {
  const { table } = database
  const parameters = new Parameters()
  const holders = `select ${MEMBER_COLUMNS} from ${table} where mutex in (${mutexes.map((each) => parameters.of(each))})`
  const last = `select ${MEMBER_COLUMNS} from ${table} where queue = ${parameters.of(parkedQueueOf(hash))} order by due_ms desc, id desc limit 1`
  const text = `select ${MEMBER_COLUMNS} from (${holders} union all select * from (${last}) as last_parked) as members`

  const members = await database.query<Member>(database.onPrimary(text), parameters.values, signal)
  return {
    holders: members.filter(({ mutex }) => mutex !== null),
    lastParked: members.find(({ mutex }) => mutex === null),
  }
}

/**
 * Stores a parked run while rows that stand before it are locked and unchanged. A holder that ends meanwhile either waits for
 * one of those locks, or passes its place to one of those runs.
 */
function parkBehind(
  database: WorkflowDatabase,
  before: readonly Member[],
  write: Write,
  signal: AbortSignal,
): Promise<boolean> {
  const { source, values } = byKey(database, before)
  const lock = `select ${MEMBER_COLUMNS} from ${source} limit ${before.length} ${RUN_SQL[database.dialect].lockOrSkip}`
  const roles = new Map(before.map(({ id, mutex, queue }) => [id, mutex ?? queue]))

  return database.transaction(async (query) => {
    const locked = await query<Member>(lock, values)
    const unchanged = locked.filter(({ id, mutex, queue }) => roles.get(id) === (mutex ?? queue))
    return unchanged.length === before.length && replaceRun(database, query, write)
  }, signal)
}

function writeOf(changed: Run): Write {
  return { run: { ...changed, stamp: randomUUID() }, expected: changed.stamp }
}
