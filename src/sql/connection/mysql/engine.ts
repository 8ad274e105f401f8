import { runDetached } from '../../../platform/async-context/index.ts'
import {
  abortable,
  errorMessage,
  shownError,
  sleep,
  withoutCredentials,
} from '../../../platform/base/index.ts'
import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import { closedError, engineError } from '../../../platform/engines/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import {
  classifySqlError,
  isDeniedObject,
  isSqlRefusal,
  mysqlReadOnlyError,
  retryConflicts,
} from '../sql-errors.ts'
import { MYSQL_FAILS_IF_READ_ONLY } from './read-only.ts'
import { mysqlRows } from './statements.ts'
import { openTimedMysqlPool, type QueryLimits, type TimedPool } from './timed-pool.ts'

const CALL_TIMEOUT_MS = 5_000
/** Longest backoff before a statement is retried after a conflict, in ms. */
const CONFLICT_BACKOFF_MS_MAX = 32
/** Overrides `sql_select_limit`, and keeps the server from merging a derived table into the query around it. */
const ALL_ROWS = `limit ${Number.MAX_SAFE_INTEGER}`

/** The connections of an engine. `query` resolves with a list of rows or with an OK packet. */
export interface MysqlTransport extends Pick<TimedPool, 'end' | 'problem'> {
  query(
    text: string,
    values: readonly unknown[],
    limits: Required<Omit<QueryLimits, 'guardSql' | 'onAbandoned'>>,
  ): Promise<unknown>
}

/**
 * Opens up to `size` connections as they are needed. A statement waits `lockWaitSeconds` for a lock, so one that has timed out
 * in this process does not stay in the server for long.
 */
export async function openMysql(url: string, size: number, lockWaitSeconds = 1): Promise<MysqlEngine> {
  const setup = `set autocommit = 1, sql_safe_updates = 0, innodb_lock_wait_timeout = ${lockWaitSeconds}, lock_wait_timeout = ${lockWaitSeconds}`

  // The URL may be meant for the application's pool too. Its limit must not enlarge this one, whose size can keep statements in order.
  const bounded = url.replace(/(?<=[?&]connectionLimit=)\d+/, (limit) =>
    String(Math.min(Number(limit) || size, size)),
  )
  const pool = await openTimedMysqlPool(bounded, CALL_TIMEOUT_MS, 'connection', size, setup)
  return new MysqlEngine(withoutCredentials(url), pool)
}

/**
 * Runs fenbu's statements on MySQL or MariaDB, each as a transaction of its own. One that a conflict aborts is retried. Calls fail
 * with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`; the outcome says whether the statement may have run.
 */
export class MysqlEngine {
  /** Without credentials. */
  readonly url: string
  /** The number of statements that have succeeded. */
  answers = 0
  readonly #transport: MysqlTransport
  /** Monotonic time of the first statement since the server's last answer, in ms. */
  #unansweredSinceMs: number | undefined
  #closing: Promise<void> | undefined

  constructor(url: string, transport: MysqlTransport) {
    this.url = url
    this.#transport = transport
  }

  get problem(): Error | undefined {
    return this.#transport.problem
  }

  /**
   * Runs a query on the primary, without locking a row. A read-only server may lack what has committed, so it refuses the query.
   * Rows that have only nulls are left out. Numbers can arrive as strings, depending on the driver's options.
   */
  async read<Row>(
    text: string,
    values: readonly unknown[] = [],
    options?: EngineCallOptions,
  ): Promise<readonly Row[]> {
    const rows = mysqlRows<Record<string, unknown>>(await this.#run(onWritablePrimary(text), values, options))
    return rows
      .map(({ is_writable: _, ...row }) => row)
      .filter((row) => Object.values(row).some((value) => value !== null)) as Row[]
  }

  /** Runs a statement that changes rows or tables. Returns the number of affected rows, as the server counts them. */
  async write(text: string, values: readonly unknown[] = [], options?: EngineCallOptions): Promise<number> {
    return Number(Object(await this.#run(text, values, options)).affectedRows)
  }

  /** Runs a `show` statement, which proxies send to the primary. */
  async show<Row>(text: string): Promise<readonly Row[]> {
    return mysqlRows<Row>(await this.#run(text, []))
  }

  /** Resolves once a writable server has answered. */
  async ready(options?: EngineCallOptions): Promise<void> {
    await this.read('select 1 as answer', [], options)
  }

  close(): Promise<void> {
    const nowMs = performance.now()
    this.#closing ??= this.#transport.end(nowMs - (this.#unansweredSinceMs ?? nowMs))
    return this.#closing
  }

  #run(text: string, values: readonly unknown[], options: EngineCallOptions = {}): Promise<unknown> {
    const { timeoutMs = CALL_TIMEOUT_MS, signal } = options
    const deadlineMs = performance.now() + timeoutMs
    const send = (): Promise<unknown> => this.#send(text, values, timeoutMs, signal)

    const backOff = (error: unknown, retries: number): Promise<void> | undefined => {
      const kind = classifySqlError('mysql', Object(error).cause)
      // After a failover a new connection leads to the new primary.
      if (kind === 'read-only' && retries === 0) return Promise.resolve()
      const isConflict = kind === 'serialization' || kind === 'deadlock'
      if (!isConflict || performance.now() >= deadlineMs) return undefined
      return sleep(nodeTimers, Math.random() * Math.min(2 ** (retries + 1), CONFLICT_BACKOFF_MS_MAX))
    }

    // A connection outlives the call that opens it, and must not keep its async context. An abort releases only the caller.
    return abortable(
      runDetached(() => retryConflicts(send, backOff)),
      signal,
    )
  }

  async #send(
    text: string,
    values: readonly unknown[],
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<unknown> {
    if (this.#closing) throw closedError(this.url)
    signal?.throwIfAborted()
    this.#unansweredSinceMs ??= performance.now()

    let wasSent = false
    const beforeSend = (): void => {
      signal?.throwIfAborted()
      wasSent = true
    }
    try {
      const result = await this.#transport.query(text, values, { timeoutMs, waitsAtLimit: true, beforeSend })
      this.#unansweredSinceMs = undefined
      this.answers++
      return result
    } catch (cause) {
      if (!wasSent) {
        if (this.#closing) throw closedError(this.url)
        throw engineError('ENGINE_UNREACHABLE', `${this.url} cannot be reached: ${shownError(cause)}`, {
          cause,
        })
      }
      if (!isSqlRefusal('mysql', cause)) {
        const details = { cause, outcome: 'unknown' } as const
        throw engineError('ENGINE_UNREACHABLE', `${this.url} did not answer: ${errorMessage(cause)}`, details)
      }

      this.#unansweredSinceMs = undefined
      throw refusalOf(this.url, cause)
    }
  }
}

/**
 * Proxies that split reads send a query to the primary if it ends in `for update`. That clause applies only to the derived
 * tables here, so the query locks nothing and needs only the privilege to select. ProxySQL does not see the end of a long
 * statement, but the parenthesis at the start keeps this one from its rule for reads, `^SELECT`.
 *
 * The outer join gives the result a row, so that the check runs even if the query finds nothing.
 */
function onWritablePrimary(text: string): string {
  const limited = / limit \d+(?: offset \d+)?$/.test(text) ? text : `${text} ${ALL_ROWS}`
  const tables = `(select 1 as one limit 1) as server left join (${limited.replace(/\n */g, ' ')}) as found on true`
  return `(select ${MYSQL_FAILS_IF_READ_ONLY} as is_writable, found.* from ${tables} ${ALL_ROWS}) for update`
}

function refusalOf(url: string, error: unknown): Error {
  const kind = classifySqlError('mysql', error)
  // Only the check of `read_only` has such a subquery. The server's message about its rows would not name the cause.
  const cause =
    kind === 'subquery-rows' ? mysqlReadOnlyError('the server is read-only, and not the primary') : error

  let advice = ''
  if (kind === 'no-database') advice = "; name the database for fenbu's tables, as in mysql://host/shop"
  if (isDeniedObject(error)) advice = "; the user needs SELECT, INSERT, UPDATE and DELETE on fenbu's tables"
  return engineError('ENGINE_REFUSED', `${url} refuses: ${errorMessage(cause)}${advice}`, { cause })
}
