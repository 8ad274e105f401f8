import { runDetached } from '../../platform/async-context/index.ts'
import { backoffMs, errorMessage, propertyOf, shownError, sleep } from '../../platform/base/index.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import { TimeLimitError, withinTime } from '../../platform/engines/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { isConnectionLimit } from './sql-errors.ts'

/** Time that the server gets to list its statements, and the least that it gets to accept the connection for that, in ms. */
export const LIST_TIMEOUT_MS = 5_000
/** Backoff between two checks, in ms. */
const BACKOFF_MS = 50
const BACKOFF_MS_MAX = 1_000

/** A statement that the server is running. */
export interface RunningStatement {
  /** Its text, or the start of it. */
  readonly text: string
  readonly ageMs: number
}

interface Abandoned {
  readonly matches: (text: string, ageMs: number) => boolean
  readonly sentMs: number
  readonly end: () => void
}

/**
 * The statements of a pool that got no answer, and may still run on the server.
 *
 * Closing a connection does not end its statement. A commit that waits for a replica keeps its server connection, so a pool that
 * replaced each such connection would reach `max_connections`, and shut out the replica too. The pool therefore keeps the place
 * of the connection until the server no longer lists the statement. The check uses the pool's address, so after a failover or
 * a broken link it finds nothing, and the pool recovers.
 *
 * A statement is recognised by its text and its age, because a pooler makes up the ids of connections.
 */
export class AbandonedStatements {
  readonly #list: () => Promise<readonly RunningStatement[]>
  readonly #statements = new Set<Abandoned>()
  readonly #closing = new AbortController()
  #isChecking = false
  /** The error of the last check, if the server has not answered it. */
  #failure: unknown

  /** `list` calls `listRunningStatements` on a further connection, and must have a time limit for opening it. */
  constructor(list: () => Promise<readonly RunningStatement[]>) {
    this.#list = list
  }

  get count(): number {
    return this.#statements.size
  }

  /** The end of an error message about a full pool. Empty if there is no abandoned statement. */
  get explanation(): string {
    if (this.count === 0) return ''
    const cause =
      this.#failure === undefined
        ? 'check for a replica that does not acknowledge commits, and for locks'
        : `the server cannot be asked: ${shownError(this.#failure)}`
    return `; ${this.count} of its statements got no answer and may still run on the server; ${cause}`
  }

  /**
   * Resolves once the statement has ended, or at `close`. `matches` gets each statement that the server lists, and `sentMs` is a
   * value of `performance.now()`.
   */
  untilEnded(matches: Abandoned['matches'], sentMs: number): Promise<void> {
    if (this.#closing.signal.aborted) return Promise.resolve()
    const ended = new Promise<void>((end) => this.#statements.add({ matches, sentMs, end }))
    if (!this.#isChecking) void runDetached(() => this.#checkUntilEmpty())
    return ended
  }

  close(): void {
    this.#closing.abort()
    for (const statement of this.#statements) this.#end(statement)
  }

  async #checkUntilEmpty(): Promise<void> {
    this.#isChecking = true
    for (let checks = 0; this.count > 0; checks++) {
      await this.#check()
      if (this.count === 0) break
      const delayMs = backoffMs(BACKOFF_MS, BACKOFF_MS_MAX, checks, Math.random())
      await sleep(nodeUnrefTimers, delayMs, this.#closing.signal).catch(() => {})
    }
    this.#isChecking = false
  }

  async #check(): Promise<void> {
    const statements = [...this.#statements]
    const askedMs = performance.now()
    let running: readonly RunningStatement[] = []
    this.#failure = undefined
    try {
      running = await this.#list()
    } catch (error) {
      // A server that is silent or full may still run the statements. After any other error, either the pool cannot connect
      // and is to report that itself, or the account is denied the list, and a wait for it would never end.
      if (isTimeout(error) || isConnectionLimit(error)) {
        this.#failure = error
        return
      }
    }

    for (const statement of statements) {
      // Other connections may run the same text all the time, but not for so long. Half allows for a delay on the way.
      const ageMsMin = (askedMs - statement.sentMs) / 2
      if (!running.some(({ text, ageMs }) => ageMs >= ageMsMin && statement.matches(text, ageMs)))
        this.#end(statement)
    }
  }

  #end(statement: Abandoned): void {
    this.#statements.delete(statement)
    statement.end()
  }
}

/** A backend that waits for its client has lost its link, and would stay until TCP gives up. */
const POSTGRES_RUNNING = `select query as text, (extract(epoch from clock_timestamp() - query_start) * 1000)::text as age_ms
from pg_catalog.pg_stat_activity
where datname = current_database() and pid <> pg_backend_pid() and state = 'active' and wait_event_type is distinct from 'Client'`

/** The states of such a thread in MySQL and in MariaDB. */
const MYSQL_SENDING: readonly unknown[] = ['Sending to client', 'Writing to net']

/** Lists the running statements that the account may see, which include its own. `query` resolves with rows. */
export async function listRunningStatements(
  dialect: Exclude<SqlDialect, 'sqlite'>,
  query: (text: string) => Promise<readonly Readonly<Record<string, unknown>>[]>,
): Promise<readonly RunningStatement[]> {
  // Proxies send a `show` statement to the primary.
  const asked = query(dialect === 'mysql' ? 'show processlist' : POSTGRES_RUNNING)
  const rows = await withinTime(asked, { timeoutMs: LIST_TIMEOUT_MS, signal: undefined })
  if (dialect === 'postgres')
    return rows.map(({ text, age_ms }) => ({ text: String(text), ageMs: Number(age_ms) }))

  // `Time` is in whole seconds.
  return rows
    .filter(({ Info, State }) => Info && !MYSQL_SENDING.includes(State))
    .map(({ Info, Time }) => ({ text: String(Info), ageMs: (Number(Time) + 1) * 1_000 }))
}

/** The last two are the connect timeouts of `mysql2` and of `pg`. */
function isTimeout(error: unknown): boolean {
  return (
    error instanceof TimeLimitError ||
    propertyOf(error, 'code') === 'ETIMEDOUT' ||
    errorMessage(error) === 'timeout expired'
  )
}
