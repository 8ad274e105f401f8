import { createHash } from 'node:crypto'
import { Socket } from 'node:net'
import { runDetached } from '../../../platform/async-context/index.ts'
import { asOwnWork } from '../../../platform/async-context/internal.ts'
import {
  abortable,
  errorMessage,
  propertyOf,
  shownError,
  sleep,
  withoutCredentials,
  withTimeout,
} from '../../../platform/base/index.ts'
import {
  closedError,
  type Engine,
  type EngineCallOptions,
  type EngineHealth,
  engineError,
  withinTime,
} from '../../../platform/engines/index.ts'
import { ConnectionLog, healthOf, ReplicaBackoff } from '../../../platform/engines/shared.ts'
import { nodeTimers, peerTimers } from '../../../platform/host/index.ts'
import { AbandonedStatements } from '../abandoned-statements.ts'
import { loadPg } from '../drivers.ts'
import { OwnedSockets } from '../owned-sockets.ts'
import { classifySqlError, isSqlRefusal, retryConflicts, type SqlErrorKind } from '../sql-errors.ts'
import { CancellableClient, type NamedStatement } from './cancellable-client.ts'
import { POSTGRES_BY_INDEX } from './fragments.ts'
import { postgresStatement } from './literals.ts'
import { privilegeAdvice } from './privileges.ts'
import { runningOnPostgres } from './running-statements.ts'
import { checkingClient } from './tls-files.ts'
import { parsePostgresUrl, postgresConfig } from './url.ts'

const CALL_TIMEOUT_MS = 5_000
/** Time that the server gets to acknowledge the end of a connection, in ms. */
const END_TIMEOUT_MS = 1_000
/** Longest backoff before a statement is retried after a conflict, in ms. */
const CONFLICT_BACKOFF_MS_MAX = 32

/** The part of a connected `pg` `Client` that fenbu uses. */
export interface PostgresClient {
  // biome-ignore lint/suspicious/noExplicitAny: rows are what the statement asks for.
  query(text: string, values?: unknown[]): Promise<{ readonly rows: any[]; readonly rowCount: number | null }>
  on(event: 'notification' | 'error' | 'end', listener: (notification?: Notification) => void): unknown
  /** `T` within a transaction. Older versions of `pg` lack it. */
  getTransactionStatus?(): string | null
}

interface Notification {
  readonly channel?: string
}

interface OwnClient extends PostgresClient {
  query(text: string | NamedStatement, values?: unknown[]): ReturnType<PostgresClient['query']>
  /** Closes the connection. A running statement is cancelled, after a short wait unless it is overdue. */
  end(isOverdue?: boolean): Promise<void>
}

/** The state of an engine that opens its connections itself. */
interface Owned {
  readonly sockets: OwnedSockets
  readonly abandoned: AbandonedStatements
}

export interface PostgresEngine extends Engine {
  /**
   * Runs statements one after the other, each as a transaction of its own; one that a stricter default isolation level aborts
   * is retried. Columns pass through the application's type parsers, so a statement should return `text`. Fails with
   * `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`; the outcome says whether it may have run.
   */
  query<Row>(text: string, values?: readonly unknown[], options?: EngineCallOptions): Promise<readonly Row[]>
  /** Like `query`, as a named prepared statement, which the server parses once per connection. */
  repeat<Row>(
    name: string,
    text: string,
    values: readonly unknown[],
    options?: EngineCallOptions,
  ): Promise<readonly Row[]>
}

/**
 * One connection to a PostgreSQL database, replaced when it is lost, silent or read-only. A statement that times out is
 * cancelled, unless the server has a synchronous standby, and no new connection is opened until it has ended. A client that is
 * handed in stays as it is: a cancellation could hit the application's statement.
 */
export async function openPostgres(to: string | PostgresClient): Promise<PostgresEngine> {
  if (typeof to !== 'string') {
    const client = borrow(to)
    return new Postgres('postgres: a client that was handed in', async () => client, undefined)
  }
  const url = parsePostgresUrl(to)
  const sockets = new OwnedSockets()
  const Client = checkingClient((await loadPg()).Client)
  return new Postgres(
    withoutCredentials(to),
    async () => {
      const socket = sockets.add(new Socket())
      // Every version of pg 8 takes a socket; its types name only the factory of later ones.
      const stream = socket as unknown as () => Socket
      const client = new Client({ ...(await postgresConfig(url, Client)), stream })
      await client.connect()
      const statements = new CancellableClient(client, to, sockets)
      return {
        query: (text, values) => statements.query(text, values),
        on: client.on.bind(client),
        async end(isOverdue = false) {
          if (isOverdue || !(await statements.isDone())) await statements.cancel()
          // The driver waits for the server to close the socket, which a silent one never does.
          await withinTime(client.end(), { timeoutMs: END_TIMEOUT_MS, signal: undefined }).catch(
            () => void socket.destroy(),
          )
        },
      }
    },
    { sockets, abandoned: new AbandonedStatements(() => runningOnPostgres(to, sockets)) },
  )
}

/** Wraps the application's client, without `end`. A statement that has joined a transaction fails with an unknown outcome. */
function borrow(client: PostgresClient): PostgresClient {
  return {
    on: client.on.bind(client),
    async query(...args) {
      const result = await asOwnWork(() => client.query(...args))
      if (client.getTransactionStatus?.() !== 'T') return result
      throw new Error(
        "the pg client is in a transaction, whose rollback would undo fenbu's statement; pass a URL, or a client that runs no transactions",
      )
    },
  }
}

/** The function of `pg` that gives the parser for the text of a type, by its OID. */
export async function loadPostgresParsers(): Promise<(oid: number) => unknown> {
  const pg = await loadPg()
  return (oid) => pg.types.getTypeParser(oid)
}

class Postgres implements PostgresEngine {
  readonly name = 'postgres'
  readonly url: string
  readonly #log: ConnectionLog
  readonly #open: () => Promise<PostgresClient & Partial<OwnClient>>
  #client: Promise<PostgresClient & Partial<OwnClient>> | undefined
  /** False for the application's client, which may accept only strings, and behind a pooler. */
  #usesNamedStatements: boolean
  /** By text. */
  readonly #named = new Map<string, NamedStatement>()
  /** Settles after the last queued statement other than a renewal. */
  #last: Promise<unknown> = Promise.resolve()
  /** Settles when the connection is free. Only renewals and the first of the queued statements wait here. */
  #free: Promise<unknown> = Promise.resolve()
  /** Settles when the connections that were replaced have ended. */
  #ended: Promise<unknown> = Promise.resolve()
  /** Undefined for the application's client. */
  readonly #owned: Owned | undefined
  /** Resolves when the last statement that got no answer has ended on the server. */
  #abandonedEnded: Promise<void> = Promise.resolve()
  /** Monotonic time of the first statement since the server's last answer, in ms. */
  #unansweredSinceMs: number | undefined
  #isClosed = false
  readonly #replicaBackoff = new ReplicaBackoff()

  constructor(
    url: string,
    open: () => Promise<PostgresClient & Partial<OwnClient>>,
    owned: Owned | undefined,
  ) {
    this.url = url
    this.#usesNamedStatements = owned !== undefined
    this.#owned = owned
    this.#open = open
    this.#log = new ConnectionLog(this.name, url)
  }

  get problem(): Error | undefined {
    return this.#log.problem
  }

  repeat<Row>(
    name: string,
    text: string,
    values: readonly unknown[],
    options?: EngineCallOptions,
  ): Promise<readonly Row[]> {
    if (!this.#usesNamedStatements) return this.query(text, values, options)
    // Behind a pooler, the name may reach a connection on which another process has prepared it, so it must imply the text.
    if (!this.#named.has(text))
      this.#named.set(text, {
        name: `${name}_${createHash('sha256').update(text).digest('hex').slice(0, 16)}`,
        text,
      })
    return this.query<Row>(this.#named.get(text)!, values, options).catch((error: unknown) => {
      if (kindOfCause(error) !== 'statement-name') throw error
      this.#usesNamedStatements = false
      return this.query(text, values, options)
    })
  }

  /** The driver takes one statement at a time. */
  query<Row>(
    text: string | NamedStatement,
    values: readonly unknown[] = [],
    options: EngineCallOptions = {},
  ): Promise<readonly Row[]> {
    if (options.byIndex && typeof text === 'string')
      return this.query(`${POSTGRES_BY_INDEX}; ${postgresStatement(text, values)}`, [], {
        ...options,
        byIndex: false,
      })

    const ask = () => this.#queryWithRetries<Row>(text, values, options)
    const asked = options.isRenewal ? ask() : this.#last.then(ask, ask)
    if (!options.isRenewal) this.#last = asked
    return abortable(asked, options.signal)
  }

  #queryWithRetries<Row>(
    text: string | NamedStatement,
    values: readonly unknown[],
    options: EngineCallOptions,
  ): Promise<readonly Row[]> {
    const deadlineMs = performance.now() + (options.timeoutMs ?? CALL_TIMEOUT_MS)
    const send = () => this.#query<Row>(text, values, options)
    const sendWhenFree = (): Promise<readonly Row[]> => {
      const sent = this.#free.then(send, send)
      this.#free = sent
      return sent
    }

    return retryConflicts(sendWhenFree, (error, retries) => {
      const kind = kindOfCause(error)
      // After a failover the address leads to the new primary.
      if (kind === 'read-only' && retries === 0 && this.#client === undefined) return Promise.resolve()
      const isConflict = kind === 'serialization' || kind === 'deadlock'
      if (!isConflict || performance.now() >= deadlineMs) return undefined
      return sleep(nodeTimers, Math.random() * Math.min(2 ** (retries + 1), CONFLICT_BACKOFF_MS_MAX))
    })
  }

  async #query<Row>(
    text: string | NamedStatement,
    values: readonly unknown[],
    options: EngineCallOptions,
  ): Promise<readonly Row[]> {
    const { timeoutMs = CALL_TIMEOUT_MS, signal } = options
    // The caller may give up while the statement is queued, or while the connection is opened.
    signal?.throwIfAborted()
    this.#unansweredSinceMs ??= performance.now()
    if (this.#owned?.abandoned.count) await this.#waitForAbandoned(this.#owned.abandoned)
    const client = await this.#connected()
    signal?.throwIfAborted()
    const sentMs = performance.now()
    try {
      // Without values the text may have several statements.
      const asked = values.length > 0 ? client.query(text, [...values]) : client.query(text)
      // An abort releases only the caller. The statement keeps the connection until it ends or times out.
      const results = await withinTime(asked, { timeoutMs, signal: undefined })
      this.#unansweredSinceMs = undefined
      return (Array.isArray(results) ? results.at(-1) : results).rows as readonly Row[]
    } catch (cause) {
      const code = propertyOf(cause, 'code')
      const message = errorMessage(cause)
      const isRefusal = isSqlRefusal('postgres', cause)
      if (
        client.end &&
        !this.#isClosed &&
        (!isRefusal ||
          (classifySqlError('postgres', cause) === 'read-only' && this.#replicaBackoff.tryReplace()))
      ) {
        this.#client = undefined
        this.#ended = Promise.all([this.#ended, client.end(true)]).then(() => {})
      }
      const sql = typeof text === 'string' ? text : text.text
      if (isRefusal) {
        this.#unansweredSinceMs = undefined
        const advice = privilegeAdvice(cause, sql)
        throw engineError('ENGINE_REFUSED', `${this.url} refuses: ${message} (${code})${advice}`, { cause })
      }

      if (this.#owned)
        this.#abandonedEnded = this.#owned.abandoned.untilEnded((listed) => sql.includes(listed), sentMs)
      const details = { cause, outcome: 'unknown' } as const
      throw engineError('ENGINE_UNREACHABLE', `${this.url} did not answer: ${message}`, details)
    }
  }

  #waitForAbandoned(abandoned: AbandonedStatements): Promise<void> {
    return withTimeout(peerTimers, CALL_TIMEOUT_MS, this.#abandonedEnded, () => {
      const text = `${this.url} cannot be reached: no connection within ${CALL_TIMEOUT_MS} ms, because fenbu's pool (size 1) was busy`
      throw engineError('ENGINE_UNREACHABLE', `${text}${abandoned.explanation}`)
    })
  }

  async ready(options?: EngineCallOptions): Promise<void> {
    await this.query('select 1', [], options)
  }

  async version(options?: EngineCallOptions): Promise<string> {
    const [row] = await this.query<{ server_version: string }>('show server_version', [], options)
    return `PostgreSQL ${row!.server_version}`
  }

  health(options?: EngineCallOptions): Promise<EngineHealth> {
    return healthOf(() => this.ready(options))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const nowMs = performance.now()
    this.#owned?.abandoned.close()
    await this.#owned?.sockets.close(this.#end(), nowMs - (this.#unansweredSinceMs ?? nowMs))
  }

  async #end(): Promise<void> {
    const client = await this.#client?.catch(() => undefined)
    this.#client = undefined
    await Promise.all([this.#ended, client?.end?.()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #connected(): Promise<PostgresClient & Partial<OwnClient>> {
    if (this.#isClosed) throw closedError(this.url)
    this.#client ??= runDetached(() => this.#connect())
    try {
      return await this.#client
    } catch (cause) {
      if (!this.#isClosed) this.#log.failed(cause)
      throw engineError('ENGINE_UNREACHABLE', `${this.url} cannot be reached: ${shownError(cause)}`, {
        cause,
      })
    }
  }

  #connect(): Promise<PostgresClient & Partial<OwnClient>> {
    const opening = this.#open()
    const lost = (): void => {
      if (this.#client === opening) this.#client = undefined
    }
    opening.then((client) => {
      client.on('error', lost)
      client.on('end', lost)
      this.#log.connected()
    }, lost)
    return opening
  }
}

function kindOfCause(error: unknown): SqlErrorKind {
  return classifySqlError('postgres', Object(error).cause)
}
