import { randomUUID } from 'node:crypto'
import { isFenbuError, unlessCode } from '../../platform/base/index.ts'
import {
  hasRelatives,
  type Lineage,
  NEVER_MS,
  notRestartable,
  parentToWake,
  RECORD_FORMAT,
  type Run,
  type RunKey,
  restarted,
  runLabel,
  type Write,
  woken,
  workflowError,
} from '../core/index.ts'
import { warnOfReplayedFailures } from '../warnings.ts'
import { type Batch, type BatchResult, COMMIT_BATCH } from './batches.ts'
import { writeChildren } from './children.ts'
import type { DatabaseClock } from './clock.ts'
import { backOff, type Query, type WorkflowDatabase } from './database.ts'
import { firstDeadlineSql } from './deadlines.ts'
import { BY_SEQ, byKey, type ClaimSql, RUN_SQL, type RunSql, replaceRun, runAlone } from './dialects.ts'
import { hasEarlierQueuesSql } from './earlier-queues.ts'
import { queryWithLockTimeout } from './lock-timeout.ts'
import { type Lookup, lookupsOf } from './lookups.ts'
import { priorityQueuesOf, priorityRangeOf, queueOf, type Version } from './queues.ts'
import {
  INDEXES,
  insertOf,
  keyOf,
  Parameters,
  RUN_COLUMNS,
  type RunRow,
  readableRunOf,
  runOf,
  unindexed,
} from './table.ts'
import { Turns } from './turns.ts'

/** The runs of a queue that a worker may claim. */
export interface Claimable {
  readonly dueByMs: number
  /** If it is set, a run with an owner is claimable only if its lease had expired by then. */
  readonly expiredByMs: number | undefined
  readonly except: readonly RunKey[]
}

/** The earliest due time among the runs of a queue, which `queueOf` names. */
export interface Due {
  readonly queue: string
  readonly dueMs: number
  /** For a queue `admitted`: the `priority_rank` of its first run. */
  readonly firstRank?: number | undefined
}

/** A version whose priorities a poll reads. */
export interface PolledVersion extends Version {
  /** True if the poll also reads the rank of its first admitted run. */
  readonly isAdmitted?: boolean
}

/** The answer to a poll. */
export interface Work {
  /** The queues with claimable runs, the earliest first. */
  readonly due: readonly Due[]
  /** The earliest deadline of any run. */
  readonly deadlineMs: number
  readonly hasEarlierQueues: boolean
}

/** A queue of a version, and the runs that a claim takes from it. */
export interface ClaimSource extends Version {
  readonly queue: string
  /** The priority of its runs. It is Infinity for those whose deadlines have passed, and 0 for a queue that waits for a limit. */
  readonly priority: number
  /** `due`: the earliest. `admitted`: the same, except for those that wait for their admission. `waiting`: the first by `seq`. */
  readonly takes: 'due' | 'admitted' | 'waiting'
}

export interface Claim {
  readonly source: ClaimSource
  readonly claimable: Claimable
  /** Number of runs that can begin at once. */
  readonly limit: number
  /** Number of further runs. They are small, and were never taken over. */
  readonly ahead: number
  readonly leaseMs: number
}

/** A row without its record, which has `bytes`. */
export interface UnfinishedRow extends RunKey {
  readonly stamp: string
  readonly record: null
  readonly bytes: unknown
}

const FINISHED = ['done', 'unread'] as const
/** SQLite allows only 2,000 columns. */
const LOOKUPS_PER_COLUMN = 32

/** Reads and writes the rows of runs. */
export class RunStore {
  readonly database: WorkflowDatabase
  readonly clock: DatabaseClock
  readonly #sql: RunSql
  readonly #table: string
  readonly #changes = new Turns()

  constructor(database: WorkflowDatabase) {
    this.database = database
    this.clock = database.clock
    this.#sql = RUN_SQL[database.dialect]
    this.#table = database.table
  }

  /** False if the id or the mutex is taken. */
  insert(run: Run, signal: AbortSignal): Promise<boolean> {
    return this.#insert((text, values = []) => this.database.query(text, values, signal), run)
  }

  /** Like `insert`, but fails with a conflict if another transaction keeps the id or the mutex locked. */
  insertUnlessLocked(run: Run, signal: AbortSignal): Promise<boolean> {
    return this.#insert(queryWithLockTimeout(this.database, signal), run)
  }

  /** False if the row no longer has the expected stamp. `commitMs` applies if further rows change with it. */
  replace(write: Write, signal: AbortSignal, commitMs?: number): Promise<boolean> {
    if (!hasRelatives(write))
      return runAlone(this.database, 'replace', (query) => this.replaceWithin(query, write), signal)

    return this.database.transaction(
      (query) => this.#replaceWithRelatives(query, write, signal, commitMs),
      signal,
    )
  }

  replaceWithin(query: Query, write: Write, commitMs?: number): Promise<boolean> {
    return replaceRun(this.database, query, write, commitMs)
  }

  /** Reads a run in a transaction that is about to replace it. */
  async readWithin(query: Query, key: RunKey): Promise<Run | undefined> {
    const { source, values } = byKey(this.database, [key])
    const [row] = await query<RunRow>(
      `select ${RUN_COLUMNS} from ${source} ${this.#sql.readToReplace}`,
      values,
    )
    return row && runOf(row)
  }

  /**
   * Reads a run for a decision. The statement locks the row, so a standby, which may lack what has committed, refuses it. While
   * another transaction has the lock, the caller waits without a connection.
   */
  async read(key: RunKey, signal: AbortSignal): Promise<Run | undefined> {
    const { source, values } = byKey(this.database, [key])
    const text = `select ${RUN_COLUMNS}, ${this.database.timeColumn},
  (select stamp from ${source} ${this.#sql.lockOrSkip}) as locked_stamp from ${source}`

    for (let conflicts = 0; ; conflicts++) {
      const found = await this.database.queryWithTime<RunRow & { locked_stamp: unknown }>(
        this.database.onPrimary(text),
        values,
        signal,
      )
      if (found === undefined) return undefined
      if (found.locked_stamp === found.stamp) return runOf(found)
      await backOff(conflicts, signal)
    }
  }

  /** Reads a run without a lock, for display. Only its absence is checked on the primary. */
  async find(key: RunKey, signal: AbortSignal): Promise<Run | undefined> {
    const { source, values } = byKey(this.database, [key])
    const text = `select ${RUN_COLUMNS}, ${this.database.timeColumn} from ${source}`
    const row = await this.database.queryWithTime<RunRow>(text, values, signal)
    return row ? runOf(row) : this.read(key, signal)
  }

  /** Reads runs on the primary without a lock. There is at least one key. */
  async findAll(keys: readonly RunKey[], signal: AbortSignal): Promise<readonly (Run | undefined)[]> {
    const { source, values } = byKey(this.database, keys)
    const text = this.database.onPrimary(`select ${RUN_COLUMNS} from ${source} limit ${keys.length}`)
    const rows = new Map(
      (await this.database.query<RunRow>(text, values, signal)).map((row) => [keyOf(row), row]),
    )

    const runs: (Run | undefined)[] = []
    for (const key of keys) {
      const row = rows.get(keyOf(key))
      runs.push(row ? runOf(row) : await this.read(key, signal))
    }
    return runs
  }

  /** Takes no lock and reads no record, because all children of a run ask for the same row. */
  async isAnyCancelled(keys: readonly RunKey[], signal: AbortSignal): Promise<boolean> {
    const { source, values } = byKey(this.database, keys)
    const text = this.database.onPrimary(`select outcome from ${source} limit ${keys.length}`)
    const rows = await this.database.query<{ outcome: string | null }>(text, values, signal)
    return rows.some(({ outcome }) => outcome === 'cancelled')
  }

  /** Reads the ancestors of a run without a lock, up to one that has been deleted. Undefined for a run that is no child. */
  async lineageOf({ record }: Run, signal: AbortSignal): Promise<Lineage | undefined> {
    const read = async (key: RunKey | undefined): Promise<Run | undefined> => {
      if (key === undefined) return undefined
      const { source, values } = byKey(this.database, [key])
      const [row] = await this.database.query<RunRow>(
        this.database.onPrimary(`select ${RUN_COLUMNS} from ${source}`),
        values,
        signal,
      )
      return row && readableRunOf(row)
    }
    if (!record.parent && !record.formerParent) return undefined

    // The first restart has required a completed parent, and that outcome is final.
    let ancestor = await read(record.parent ?? record.formerParent)
    const hasParentCompleted = !record.parent || ancestor?.record.outcome?.type === 'completed'
    while (ancestor && hasParentCompleted) {
      ancestor = await read(ancestor.record.parent ?? ancestor.record.formerParent)
      const type = ancestor?.record.outcome?.type
      if (type === 'failed' || type === 'cancelled') return { hasParentCompleted, aborted: ancestor }
    }
    return { hasParentCompleted }
  }

  /** Applies one of the core's changes, and returns the row after it. `known` saves the first read. Fails with `WORKFLOW_NOT_FOUND`. */
  async change(
    key: RunKey,
    change: (run: Run, nowMs: number) => Run,
    signal: AbortSignal,
    known?: Run,
  ): Promise<Run> {
    const apply = async (
      found: Run,
      replace: (write: Write) => Promise<boolean>,
    ): Promise<Run | undefined> => {
      const changed = change(found, this.clock.nowMs())
      if (changed === found) return found
      const run = { ...changed, stamp: randomUUID() }
      return (await replace({ run, expected: found.stamp })) ? run : undefined
    }

    const found = known ?? (await this.read(key, signal))
    if (found === undefined) throw notFound(key)
    const written = await apply(found, (write) => this.replace(write, signal))
    if (written) return written

    // An owner that is nearer to the database would win every further race, so the row stays locked from the read to the write.
    const { source, values } = byKey(this.database, [key])
    const lock = `select ${this.#sql.lockedColumns} from ${source} ${this.#sql.lockOrSkip}`
    for (let conflicts = 0; ; conflicts++) {
      const run = await this.database.transaction(async (query) => {
        const [row] = await query<RunRow>(lock, values)
        return row && apply(runOf(row), (write) => this.#replaceWithRelatives(query, write, signal))
      }, signal)
      if (run) return run
      if ((await this.find(key, signal)) === undefined) throw notFound(key)
      await backOff(conflicts, signal)
    }
  }

  /** Like `change`, after the earlier calls for that run. Of concurrent writes, all but one would conflict. */
  changeInTurn(key: RunKey, change: (run: Run, nowMs: number) => Run, signal: AbortSignal): Promise<Run> {
    return this.#changes.run(keyOf(key), () => this.change(key, change, signal))
  }

  /** Like `change`, for a restart, with which a tick takes the mutex of its schedule again. */
  async restart(key: RunKey, signal: AbortSignal): Promise<Run> {
    const found = await this.read(key, signal)
    if (found === undefined) throw notFound(key)
    const lineage = await this.lineageOf(found, signal)
    const change = (run: Run, nowMs: number): Run => restarted(run, nowMs, lineage)

    try {
      const run = await this.change(key, change, signal, found)
      warnOfReplayedFailures(run)
      return run
    } catch (error) {
      if (isFenbuError(error)) throw error

      // Not every ORM passes on a duplicate key in a form that can be recognised.
      const text = this.database.onPrimary(`select id from ${this.#table} where mutex = $1`)
      const [holder] = await this.database.query<{ id: string }>(text, [key.name], signal)
      if (holder === undefined || holder.id === key.id) throw error
      throw notRestartable(key, 'another tick of its schedule is unfinished: wait for that one, or cancel it')
    }
  }

  /** Reads one run of each queue. A further statement reads the priority queues of those `versions` that have a run in any. */
  async findWork(
    queues: readonly string[],
    claimable: Claimable,
    signal: AbortSignal,
    versions: readonly PolledVersion[] = [],
  ): Promise<Work> {
    const table = this.#table
    const { dialect } = this.database
    const earliestOf = (polled: readonly string[]): readonly Lookup[] =>
      lookupsOf(
        dialect,
        polled.map((queue) => [queue]),
        ([queue], isClaimable) =>
          `coalesce((select due_ms from ${table} where queue = ${queue} and ${isClaimable} order by due_ms limit 1), ${NEVER_MS})`,
      )
    const hasPriorities = ([first, last]: readonly string[]): string =>
      `coalesce((select 1 from ${table} where queue between ${first} and ${last} order by queue, due_ms, id limit 1), 0)`
    const firstRankOf = ([queue]: readonly string[]): string =>
      `coalesce((select priority_rank from ${table} ${this.#sql.using(INDEXES.order.name)} where queue = ${queue} and seq is not null order by ${BY_SEQ} limit 1), 0)`

    const admitted = versions.filter(({ isAdmitted }) => isAdmitted).map((each) => queueOf(each, 'admitted'))
    const lookups = [
      () => firstDeadlineSql(this.database),
      () => hasEarlierQueuesSql(this.database),
      ...earliestOf(queues),
      ...lookupsOf(
        dialect,
        admitted.map((queue) => [queue]),
        firstRankOf,
      ),
      ...lookupsOf(dialect, versions.map(priorityRangeOf), hasPriorities),
    ]
    const [deadlineMs = NEVER_MS, earlier, ...numbers] = await this.#lookUp(lookups, claimable, signal)
    const times = numbers.splice(0, queues.length)
    const ranks = new Map(admitted.map((queue) => [queue, numbers.shift()]))

    const further = versions.filter((_, index) => numbers[index] === 1).flatMap(priorityQueuesOf)
    times.push(...(await this.#lookUp(earliestOf(further), claimable, signal)))
    const due = [...queues, ...further]
      .map((queue, index) => ({ queue, dueMs: Number(times[index]), firstRank: ranks.get(queue) }))
      .filter(({ dueMs }) => dueMs <= claimable.dueByMs)
    return { due: due.sort((a, b) => a.dueMs - b.dueMs), deadlineMs, hasEarlierQueues: earlier === 1 }
  }

  async #lookUp(lookups: readonly Lookup[], claimable: Claimable, signal: AbortSignal): Promise<number[]> {
    const numbers: number[] = []
    const size = this.#sql.lookupsMax ?? lookups.length
    for (let at = 0; at < lookups.length; at += size) {
      const parameters = new Parameters()
      const isClaimable = isClaimableSql(parameters, claimable)
      const left = lookups.slice(at, at + size).map((lookup) => lookup(parameters, isClaimable))
      const columns: string[] = []
      while (left.length > 0)
        columns.push(`${this.#sql.joined(left.splice(0, LOOKUPS_PER_COLUMN))} as due${columns.length}`)

      const text = this.database.onPrimary(`select ${this.database.timeColumn}, ${columns}`)
      const row = await this.database.queryWithTime<Record<string, unknown>>(text, parameters.values, signal)
      numbers.push(...columns.flatMap((_, index) => String(row?.[`due${index}`]).split(' ').map(Number)))
    }
    return numbers
  }

  /** Takes a lease on the first runs of a queue. A run that still has an owner has an expired lease, and counts a takeover. */
  claim(given: Claim, signal: AbortSignal): Promise<readonly RunRow[]> {
    const claim = this.#sqlOf(given)
    return runAlone(this.database, 'claim', (query) => this.#sql.claim(query, this.#table, claim), signal)
  }

  /** Commits at least one update or insert, and a claim. It leaves out the rows that are locked or have another stamp. */
  commit(rows: Omit<Batch, 'claim'>, claim: Claim | undefined, signal: AbortSignal): Promise<BatchResult> {
    const batch = { ...rows, claim: claim && this.#sqlOf(claim) }
    return COMMIT_BATCH[this.database.dialect](this.database, batch, signal)
  }

  #sqlOf({ source, claimable, limit, ahead, leaseMs }: Claim): ClaimSql {
    const parameters = new Parameters()
    const isBySeq = source.takes === 'waiting'
    const isInQueue = `queue = ${parameters.of(source.queue)}${isBySeq ? ' and seq is not null' : ''}`
    const isClaimable = isClaimableSql(parameters, claimable)
    const isDue = `due_ms <= ${claimable.dueByMs}`
    const isEligible = { due: isDue, admitted: `${isDue} and seq is null`, waiting: '1 = 1' }[source.takes]

    const endsWait = isBySeq
      ? `, queue = ${parameters.of(queueOf(source, RECORD_FORMAT))}, priority_rank = 0, run_key = null, key_hash = null,
  state = case when state = 'stuck' then state else 'live' end`
      : ''

    // `takeovers` comes first, because in MySQL an assignment sees the earlier ones.
    const token = parameters.of(randomUUID())
    const assignments = `takeovers = takeovers + case when owner is null then 0 else 1 end,
  owner = ${token}, stamp = ${token}, due_ms = ${this.clock.nowMs() + leaseMs}, seq = null${endsWait}`

    return { parameters, isInQueue, isClaimable, isEligible, isBySeq, assignments, limit, ahead }
  }

  /** The rows of those runs that exist. The record of an unfinished one is left out, and is null. It sets the clock. */
  async findFinished(
    keys: readonly RunKey[],
    signal: AbortSignal,
  ): Promise<readonly (RunRow | UnfinishedRow)[]> {
    const { source, values } = byKey(this.database, keys)
    const columns = RUN_COLUMNS.replace(
      'record',
      `case when state in ('done', 'unread') then record end as record, ${this.#sql.recordBytes} as bytes`,
    )
    const text = `select ${columns}, ${this.database.timeColumn} from ${source} limit ${keys.length}`
    return this.database.queryAllWithTime(text, values, signal)
  }

  /** Deletes a batch of the finished runs that have expired. True if more may be left. */
  async removeExpired(signal: AbortSignal): Promise<boolean> {
    const nowMs = await this.database.readTime(signal)
    for (const state of FINISHED)
      if (await this.#sql.removeExpired(this.database, state, nowMs, signal)) return true
    return false
  }

  #insert(query: Query, run: Run): Promise<boolean> {
    return this.#sql.insert(query, ...insertOf(this.database, [run]))
  }

  /** A parent locks only new and finished children, and a child its parent only as it finishes, so they cannot deadlock. */
  async #replaceWithRelatives(
    query: Query,
    write: Write,
    signal: AbortSignal,
    commitMs?: number,
  ): Promise<boolean> {
    if (!(await this.replaceWithin(query, write, commitMs))) return false
    if (write.children) await writeChildren(this.database, query, write.children)

    const parent = parentToWake(write.run.record)
    if (parent) await this.#wake(query, parent, signal)
    return true
  }

  async #wake(query: Query, key: RunKey, signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted()

      // A damaged parent must not keep its child from ending. It is reported when it is next due.
      const found = await unlessCode(this.readWithin(query, key), 'WORKFLOW_RECORD_UNREADABLE')
      if (found === undefined) return
      const changed = woken(found, this.clock.nowMs())
      if (changed === found) return

      const run = { ...changed, stamp: randomUUID() }
      if (await this.replaceWithin(query, { run, expected: found.stamp })) return
    }
  }
}

export function notFound(key: RunKey): Error {
  const text = `${runLabel(key)} does not exist: its start has not committed, or it has finished and passed retentionMs`
  return workflowError('WORKFLOW_NOT_FOUND', text)
}

/** The caller compares the due time. */
function isClaimableSql(parameters: Parameters, { expiredByMs, except }: Claimable): string {
  const isFree = expiredByMs === undefined ? '' : ` and (owner is null or due_ms <= ${expiredByMs})`
  return unindexed(`not ${parameters.isAnyOf(except)}${isFree}`)
}
