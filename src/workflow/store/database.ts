import {
  abortable,
  backoffMs,
  isFenbuError,
  runWithTimeout,
  Semaphore,
  shownError,
  sleep,
} from '../../platform/base/index.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import { nodeClock, nodeTimers, peerTimers } from '../../platform/host/index.ts'
import { driverErrorOf } from '../../sql/clients/internal.ts'
import { classifySqlError, retryConflicts } from '../../sql/connection/index.ts'
import {
  checkReadsEvents,
  ensureTables,
  isConflict,
  LocalDatabase,
  type LocalOptions,
  poolSettingsOf,
  queryByIndex,
  RUN_TIMEOUT_MS,
  reaching,
  TABLE_SQL,
  tableIn,
} from '../../sql/internal.ts'
import { workflowError } from '../core/index.ts'
import { DatabaseClock } from './clock.ts'
import { type Request, RequestAdmission } from './request-admission.ts'
import { TABLE, WORKFLOW_TABLES } from './table.ts'

export type Query = <Row>(text: string, values?: readonly string[]) => Promise<readonly Row[]>

const CONFLICT_BACKOFF_MS = 4
const CONFLICT_BACKOFF_MS_MAX = 500

/** The requests of the application, by the signal that all their statements get. */
const requests = new WeakMap<AbortSignal, Request>()

/** Runs fenbu's own statements through the application's client. Each takes one connection, and returns it at once. */
export class WorkflowDatabase {
  readonly local: LocalDatabase
  readonly dialect: SqlDialect
  /** The qualified name of `fenbu_workflow`. */
  readonly table: string
  readonly clock: DatabaseClock
  /** SQLite has one writer, and some clients fail or block the event loop instead of waiting for it. */
  readonly #writer: Semaphore | undefined
  /** See `through`. */
  readonly #turnMs: number | undefined
  readonly #admission: RequestAdmission

  private constructor(local: LocalDatabase, table: string, clock: DatabaseClock, turnMs?: number) {
    this.local = local
    this.clock = clock
    this.dialect = local.orm.dialect
    this.table = table
    this.#turnMs = turnMs
    this.#admission = new RequestAdmission({ clock: nodeClock, timers: nodeTimers }, poolSettingsOf(local))
    this.#writer = this.dialect === 'sqlite' || turnMs ? new Semaphore(nodeTimers, 1) : undefined
  }

  /** Fails with `OPTION_INVALID`, `ENGINE_TABLE_MISSING` or `TX_UNAVAILABLE`. */
  static async open(where: string, client: unknown, options: LocalOptions): Promise<WorkflowDatabase> {
    const local = await LocalDatabase.open(where, client, options, 'workflow')
    const { dialect } = local.orm

    const prepare = async (signal: AbortSignal): Promise<WorkflowDatabase> => {
      await checkReadsEvents(local)

      const database = new WorkflowDatabase(local, tableIn(local, TABLE), new DatabaseClock(nodeClock))
      const tables = WORKFLOW_TABLES[dialect]!
      await database.retrying(() => ensureTables(local, 'workflow', tables, { signal }), signal)
      await database.readTime(signal)
      return database
    }
    return reaching(where, () => withDeadline(where, prepare))
  }

  /**
   * The same table and clock through the worker's own connection. Its statements take turns, and each has `turnMs` from the start of
   * its turn. A limit that included the wait would end statements that have just begun, and close the connection again and again.
   */
  through(local: LocalDatabase, turnMs: number): WorkflowDatabase {
    return new WorkflowDatabase(local, this.table, this.clock, turnMs)
  }

  /** The item of a select list that `queryWithTime` needs. */
  get timeColumn(): string {
    return `${TABLE_SQL[this.dialect].nowMs} as now_ms`
  }

  /** Rewrites a query on which a write or a decision is based, so that no proxy sends it to a replica. */
  onPrimary(text: string): string {
    return TABLE_SQL[this.dialect].onPrimary?.(text) ?? text
  }

  /** Runs a statement in a transaction of its own. */
  query<Row>(text: string, values: readonly string[], signal: AbortSignal): Promise<readonly Row[]> {
    return this.retrying((limit) => this.local.query<Row>(text, values, limit), signal)
  }

  /** Like `query`, for a range of the index that its `order by` names. PostgreSQL then uses that index whatever its statistics say. */
  queryRange<Row>(text: string, values: readonly string[], signal: AbortSignal): Promise<readonly Row[]> {
    if (this.dialect !== 'postgres') return this.query(text, values, signal)
    return this.retrying(
      async (limit) => queryByIndex<Row>(await this.local.open(limit), text, values),
      signal,
    )
  }

  /** `queryRange` as a `Query`. */
  rangeQuery(signal: AbortSignal): Query {
    return (text, values = []) => this.queryRange(text, values, signal)
  }

  /** Like `query`, for at most one row that has `timeColumn`. It sets the clock. */
  async queryWithTime<Row>(
    text: string,
    values: readonly string[],
    signal: AbortSignal,
  ): Promise<(Row & { readonly nowMs: number }) | undefined> {
    const sentMs = nodeClock.monotonicMs()
    const [row] = await this.query<Row & { readonly now_ms: unknown }>(text, values, signal)
    return row && { ...row, nowMs: this.clock.observe(Number(row.now_ms), sentMs) }
  }

  /** Like `queryWithTime`, for any number of rows. */
  async queryAllWithTime<Row>(
    text: string,
    values: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly Row[]> {
    const sentMs = nodeClock.monotonicMs()
    const rows = await this.query<Row & { readonly now_ms: unknown }>(text, values, signal)
    if (rows[0]) this.clock.observe(Number(rows[0].now_ms), sentMs)
    return rows
  }

  /** Returns a time that the database's clock has certainly reached. */
  async readTime(signal: AbortSignal): Promise<number> {
    return Number((await this.queryWithTime(`select ${this.timeColumn}`, [], signal))?.nowMs)
  }

  /** Runs several statements in one transaction. */
  transaction<Result>(work: (query: Query) => Promise<Result>, signal: AbortSignal): Promise<Result> {
    return this.retrying((limit) => this.local.ownTransaction(work, limit), signal)
  }

  /** Runs work that takes a connection, and repeats it after a conflict, which has rolled it back. */
  retrying<Result>(work: (signal: AbortSignal) => Promise<Result>, signal: AbortSignal): Promise<Result> {
    const request = requests.get(signal)
    const attempt = (): Promise<Result> => this.inTurn(work, signal)
    return retryConflicts(
      () => (request ? this.#admission.run(request, attempt) : abortable(attempt(), signal)),
      (error, retries) => (this.isConflict(error) ? backOff(retries, signal) : undefined),
    )
  }

  /** On SQLite and on the worker's own connection, runs `work` when the earlier work of this object has ended. */
  async inTurn<Result>(work: (signal: AbortSignal) => Promise<Result>, signal: AbortSignal): Promise<Result> {
    if (this.#writer) await this.#writer.acquire(Number.POSITIVE_INFINITY)
    try {
      signal.throwIfAborted()
      return await (this.#turnMs
        ? withDeadline("the worker's own connection", work, this.#turnMs)
        : work(signal))
    } finally {
      this.#writer?.release()
    }
  }

  isConflict(error: unknown): boolean {
    if (this.dialect !== 'sqlite') return isConflict(error)
    return classifySqlError('sqlite', driverErrorOf(error)) === 'lock-timeout'
  }
}

/** Waits before the next attempt after a conflict. */
export function backOff(conflicts: number, signal: AbortSignal): Promise<void> {
  return sleep(
    nodeTimers,
    backoffMs(CONFLICT_BACKOFF_MS, CONFLICT_BACKOFF_MS_MAX, conflicts, Math.random()),
    signal,
  )
}

/** Runs the statements of a caller's request. A failure of the database becomes `WORKFLOW_UNAVAILABLE`. */
export async function request<Result>(
  where: string,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  try {
    return await withDeadline(where, (signal) => {
      const startMs = nodeClock.monotonicMs()
      requests.set(signal, { where, signal, startMs, timeoutMs: RUN_TIMEOUT_MS, hasBegun: false })
      return work(signal)
    })
  } catch (cause) {
    if (isFenbuError(cause)) throw cause
    const text = `${where}: the database has failed (${shownError(driverErrorOf(cause))}); the call is safe to repeat`
    throw workflowError('WORKFLOW_UNAVAILABLE', text, { cause })
  }
}

export function withDeadline<Result>(
  where: string,
  work: (signal: AbortSignal) => Promise<Result>,
  timeoutMs: number = RUN_TIMEOUT_MS,
  signal?: AbortSignal,
): Promise<Result> {
  const timedOut = (): Error => {
    const text = `${where}: no answer within ${timeoutMs} ms: check that the database answers, that the pool has a free connection, that the call is not made inside a transaction, and that none locks the run`
    return workflowError('WORKFLOW_UNAVAILABLE', text)
  }
  return runWithTimeout(peerTimers, { timeoutMs, timedOut, signal }, work)
}
