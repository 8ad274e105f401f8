import {
  abortable,
  booleanOption,
  invalidOption,
  optionError,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import {
  driverBeneath,
  driverErrorOf,
  driverOf,
  insertWhileOpen,
  type Orm,
  ormOf,
  type Query,
  type Send,
  type StatementStopper,
  TransactionEnded,
  writeResultOf,
} from '../clients/internal.ts'
import {
  idleLimitMs,
  OWN_IDLE_MS,
  POSTGRES_BY_INDEX,
  POSTGRES_MAY_SET_CONFIG,
  POSTGRES_SET_BY_INDEX,
} from '../connection/index.ts'
import { TABLE_SQL } from '../dialects/all.ts'
import { inOwnTransaction } from '../dialects/mysql-queries.ts'
import { defaultsToReadCommitted } from '../dialects/postgres-queries.ts'
import { txError } from '../errors.ts'
import { HandlerGuard } from '../guards/handler-guard.ts'
import { warningOfWait } from '../lock-wait.ts'
import { SCHEMA_NAME } from '../schema/definitions.ts'
import { checkNoRowsLeftBehind, type StoringModule } from '../schema/schemas.ts'
import { locateTables } from '../schema/table-names.ts'
import type { LocalSession, Session, StatementSession } from '../session.ts'
import type { TableDatabase } from '../table-database.ts'
import { isOfAnotherDatabase } from './branch-databases.ts'
import { uncheckedOrm } from './bypass-check.ts'
import { keepAliveDuring, limitedTransaction } from './limited-transaction.ts'
import { commitOf, isSqliteBranch, queryOf, sessionInSqliteBranch, withRoleAdvice } from './local-queries.ts'
import {
  checkUsesTextProtocol,
  checkWorksWithoutSettings,
  defersSetTransaction,
  warnOfProxy,
} from './mysql-proxy.ts'
import { reaching } from './reaching.ts'
import { UnansweredWork } from './unanswered-work.ts'

/** Options of `openInbox`, `openOutbox` and `openWorkflows`. */
export interface LocalOptions {
  /** Whether a missing table is created. Default true. If false, it is reported with `ENGINE_TABLE_MISSING`. */
  readonly createTables?: boolean
  /** PostgreSQL: the schema of fenbu's table. Default: where the `search_path` finds it, or would create it. */
  readonly schema?: string
  /**
   * False for a MySQL proxy that pins a connection on a user variable or a SET statement, such as ProxySQL or RDS Proxy.
   * fenbu then sends neither, and its transactions have no idle limit. Default true. On other databases, fenbu
   * changes no session anyway.
   */
  readonly sessionSettings?: boolean
}

/** Options of a handler's transaction. */
export interface HandlerOptions {
  /** When it aborts, the transaction is rolled back, and later statements of the handler fail. */
  readonly signal: AbortSignal
  /** The time after which `signal` aborts, unless the handler outlives its caller, in ms. */
  readonly rollbackMs: number
  readonly stopper?: StatementStopper | undefined
  /** See `TransactionOptions`. */
  readonly defersBegin?: boolean | undefined
  /** Called if the connection was destroyed during the commit. `end` resolves once the server no longer runs that commit. */
  readonly onAbandoned?: ((end: Promise<void>) => void) | undefined
}

export const LOCAL_OPTIONS: readonly string[] = ['createTables', 'schema', 'sessionSettings']

const INSERT = /\binsert into\b/
const ROW_HOLDER =
  'another open transaction with the same message id, idempotency key, step, event key or run id'
const CLIENTS =
  'a client of Prisma, Drizzle, TypeORM (its DataSource), Kysely, Knex or Sequelize, a pool of pg or mysql2, or a database of better-sqlite3, libsql or node:sqlite'
/** The levels that `readCommitted` and `inOwnTransaction` use on a driver's connection. */
const ISOLATION = { postgres: 'read committed', mysql: 'repeatable read', sqlite: undefined } as const

/** fenbu's tables in a database that is reached through the application's ORM, without a transaction manager. */
export class LocalDatabase implements TableDatabase {
  readonly name = 'the database'
  readonly dialect: TableDatabase['dialect']
  readonly createsTables: boolean
  readonly schema: string | undefined
  /** See `Session.avoidsSettings`. */
  readonly avoidsSettings: boolean
  /** The application's client, and its adapter. */
  readonly client: unknown
  readonly orm: Orm
  /** The adapter for statements outside of the application's transactions. */
  readonly #own: Orm
  readonly #unanswered: UnansweredWork | undefined
  /** PostgreSQL: false until `open` has found that the account may call `set_config`. */
  #maySetConfig = false
  /** MySQL: true if a savepoint shows whether a transaction is open, because SET TRANSACTION cannot be used. */
  #usesSavepoint = false
  /** The names of the adapters that have returned the number of rows of a write. That depends on the driver beneath them. */
  readonly #counting = new Set<string>()
  #isClosed = false

  private constructor(
    client: unknown,
    orm: Orm,
    own: Orm,
    createsTables: boolean,
    schema: string | undefined,
    sessionSettings: boolean,
  ) {
    this.avoidsSettings = orm.dialect === 'mysql' && !sessionSettings
    this.client = client
    this.schema = schema
    this.orm = orm
    this.#unanswered = UnansweredWork.of(own)
    this.#own = this.#unanswered?.orm ?? own
    this.createsTables = createsTables
    // The ORM has already rolled back the transaction of a failed statement.
    this.dialect = { tables: TABLE_SQL[orm.dialect], isRefusal: () => false }
  }

  /** `module`: the one whose rows must not be left in another schema. */
  static async open(
    where: string,
    client: unknown,
    options: LocalOptions,
    module?: StoringModule,
  ): Promise<LocalDatabase> {
    const createTables = booleanOption(where, 'createTables', options.createTables, true)
    const sessionSettings = booleanOption(where, 'sessionSettings', options.sessionSettings, true)
    const found = await reaching(
      where,
      async () => (await ormOf(`${where}: the client`, client)) ?? driverOf(client),
    )
    // A string is probably a URL, which may hold a password.
    if (typeof client === 'string')
      throw optionError('OPTION_INVALID', `${where}: the client is a string; allowed: ${CLIENTS}`)
    if (found === undefined) throw invalidOption(where, 'the client', client, CLIENTS)
    const orm = uncheckedOrm(found)
    const { schema } = options
    if (
      schema !== undefined &&
      !(orm.dialect === 'postgres' && typeof schema === 'string' && SCHEMA_NAME.test(schema))
    )
      throw invalidOption(where, 'schema', schema, 'up to 63 letters, digits, _ and -, on PostgreSQL only')
    const own = (await reaching(where, () => driverBeneath(orm))) ?? orm
    const database = new LocalDatabase(client, orm, own, createTables, schema, sessionSettings)
    await reaching(where, async () => {
      if (orm.dialect === 'postgres') await database.#readPrivileges()
      if (orm.dialect === 'mysql') await database.#checkMysql(where, options)
      if (orm.dialect === 'postgres' && module)
        await checkNoRowsLeftBehind(await database.open(), schema, module)
      await locateTables(database)
    })
    return database
  }

  /** True if `writeResultOf` knows the result of a write of `query`. */
  get countsRows(): boolean {
    return this.#counting.has(this.#own.name)
  }

  /** True if a transaction with one of fenbu's statements takes a single round trip to PostgreSQL, as with `pg`. */
  get needsOneRoundTrip(): boolean {
    return this.#own.dialect === 'postgres' && this.#own.queryInOneMessage !== undefined
  }

  /** The same database through another adapter, for fenbu's own statements. It repeats none of the checks of `open`. */
  through(orm: Orm): LocalDatabase {
    const database = new LocalDatabase(this.client, orm, orm, false, this.schema, !this.avoidsSettings)
    database.#maySetConfig = this.#maySetConfig
    return database
  }

  /** Each statement of the session takes a connection of the ORM, and returns it. */
  async open(signal?: AbortSignal): Promise<Session> {
    const { orm } = this
    return {
      handle: orm,
      commitsEachStatement: true,
      crashesOnDisconnect: orm.crashesOnDisconnect,
      avoidsSettings: this.avoidsSettings,
      onConnection: (work) => this.#onConnection(work, signal),
      query: queryOf(orm.dialect, (text, values) => this.#queryAlone(text, values, signal)),
      queryByIndex: queryOf(orm.dialect, (text, values) => this.#queryByIndex(text, values, signal)),
      lend: () => orm,
      release() {},
    }
  }

  /** Runs one of fenbu's statements in a transaction of its own, with as few round trips as the client allows. */
  query<Row>(text: string, values: readonly unknown[], signal: AbortSignal): Promise<readonly Row[]> {
    const { dialect, queryInOneMessage } = this.#own
    const send: Query = (...given) =>
      queryInOneMessage?.(...given, signal) ?? this.#queryAlone(...given, signal)
    return queryOf(dialect, send)(text, values)
  }

  /** Runs several of fenbu's statements in a transaction of their own. */
  ownTransaction<Result>(
    work: (query: Session['query']) => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result> {
    return this.#ownTransaction((query) => work(queryOf(this.orm.dialect, query)), signal)
  }

  /**
   * Sends statements in a transaction of the application. Fails with `TX_NOT_IN_TRANSACTION` if it is none, and so does an
   * insert that would arrive after its end. `isOwn`: it is one of `transaction`, and the inserts precede the handler.
   * `waiter` names the work in the warning of a blocked insert. With a synchronous driver, the result is no promise.
   */
  within(
    where: string,
    transaction: unknown,
    isOwn = false,
    waiter: string = where,
  ): Promise<LocalSession> | LocalSession {
    if (isOfAnotherDatabase(transaction, this.client)) {
      const text = `${where}: the argument tx is the result of tx.use for another database: pass that of the client which the outbox, inbox or workflows were opened with`
      throw txError('TX_NOT_IN_TRANSACTION', text)
    }
    if (this.orm.dialect === 'sqlite' && isSqliteBranch(transaction))
      return sessionInSqliteBranch(transaction)

    const query = Object(transaction) === transaction ? this.orm.queryIn(transaction as object) : undefined
    const open = (found: Query | undefined): LocalSession =>
      this.#sessionIn(where, transaction, found, isOwn, waiter)
    return query instanceof Promise ? query.then(open) : open(query)
  }

  #sessionIn(
    where: string,
    transaction: unknown,
    query: Query | undefined,
    isOwn: boolean,
    waiter: string,
  ): LocalSession {
    const { orm } = this
    const refusal = (): Error => {
      const text = `${where}: the argument tx is not an open transaction of ${orm.name}, so its statement would commit by itself: pass a transaction of that library, not the client, and let it fail after an error that makes the server roll back, such as a deadlock`
      return txError('TX_NOT_IN_TRANSACTION', text)
    }
    if (!query) throw refusal()
    const checked: Query = (text, values) =>
      (isOwn || !INSERT.test(text)
        ? query(text, values)
        : insertWhileOpen(orm, transaction as object, query, [text, values], this.#usesSavepoint)
      ).then(
        (rows) => this.#noteCount(orm, rows),
        (error) => Promise.reject(error instanceof TransactionEnded ? refusal() : withRoleAdvice(error)),
      )
    // The transaction that holds the row may have no idle limit.
    const reported: Query = (text, values) =>
      INSERT.test(text)
        ? warningOfWait(checked(text, values), waiter, ROW_HOLDER, transaction as object)
        : checked(text, values)
    return {
      query: queryOf(orm.dialect, orm.dialect === 'sqlite' ? checked : reported, false),
      isOwn,
      countsRows: () => this.#counting.has(orm.name),
      ...(isOwn && commitOf(orm, transaction as object)),
    }
  }

  /** Runs a handler in a new transaction of the ORM, behind a `HandlerGuard`. */
  async transaction<Result>(
    handler: (transaction: object) => Promise<Result>,
    { signal, rollbackMs, stopper, defersBegin, onAbandoned }: HandlerOptions,
  ): Promise<Result> {
    const { orm } = this
    const limited = (running: Promise<Result>): Promise<Result> =>
      orm.timeoutMs === undefined
        ? running
        : withTimeout(nodeTimers, orm.timeoutMs, running, () => {
            const text = `the handler has passed the transaction timeout of ${orm.name}, ${orm.timeoutMs} ms, and was rolled back: raise transactionOptions.timeout`
            throw txError('TX_ABORTED', text)
          })

    // On a shared connection the rollback waits for the handler, whose later statements would otherwise commit by themselves.
    const untilAborted = async (transaction: object): Promise<Result> => {
      signal.throwIfAborted()
      return abortable(handler(transaction), orm.sharesConnection ? undefined : signal)
    }

    let guard: HandlerGuard | undefined
    let send: Send | undefined
    let enclosed: Promise<Result> | undefined
    let commitMs: number | undefined
    const begun = async (transaction: object): Promise<Result> => {
      guard?.noteBegun()
      const running = limited(untilAborted(transaction))
      if (send && orm.dialect !== 'sqlite' && !this.avoidsSettings) keepAliveDuring(running, send, rollbackMs)
      enclosed = guard ? guard.enclose(running) : running
      const result = await enclosed
      signal.throwIfAborted()
      commitMs = performance.now()
      return result
    }
    // A KILL would end the wait of a commit for its replica, and a redelivery would then take it for durable.
    const stopUnlessCommitting: StatementStopper = async (connection) => {
      const stop = await stopper?.(connection)
      return stop && (() => (commitMs === undefined ? stop() : undefined))
    }
    const earliestMs = Math.min(rollbackMs, orm.timeoutMs ?? rollbackMs)
    await limitedTransaction(orm, begun, {
      idleMs: this.avoidsSettings ? undefined : idleLimitMs(earliestMs),
      avoidsSetConfig: !defersBegin || !this.#maySetConfig,
      signal,
      stopper: stopper && stopUnlessCommitting,
      defersBegin,
      guard: (direct) => {
        send = direct
        guard = new HandlerGuard(orm.dialect, direct, signal, this.#usesSavepoint)
        return guard
      },
    }).catch((error) => {
      const end = commitMs === undefined ? undefined : this.#unanswered?.endOf(error, signal, commitMs)
      if (end) onAbandoned?.(end)
      throw error
    })
    // Knex resolves as soon as the handler calls `rollback()` or `commit()`, whatever the handler does afterwards.
    return enclosed!
  }

  /** Refuses later statements of fenbu's own, for which some ORMs would reconnect. `within` keeps working. */
  close(): void {
    this.#isClosed = true
    this.stopPolling()
  }

  /** Stops asking the server whether abandoned statements have ended. Later statements are still sent. */
  stopPolling(): void {
    this.#unanswered?.close()
  }

  async #readPrivileges(): Promise<void> {
    const session = await this.open()
    this.#maySetConfig =
      (await session.query(`select 'yes' as found where ${POSTGRES_MAY_SET_CONFIG}`)).length > 0
  }

  async #checkMysql(where: string, { sessionSettings }: LocalOptions): Promise<void> {
    await checkUsesTextProtocol(where, this.#own)
    if (this.avoidsSettings) await checkWorksWithoutSettings(where, this.#own)
    this.#usesSavepoint = this.avoidsSettings || (await defersSetTransaction(this.#own))
    if (this.#usesSavepoint && sessionSettings === undefined) warnOfProxy(where)
  }

  #noteCount<Rows extends readonly unknown[]>(orm: Orm, rows: Rows): Rows {
    if (writeResultOf(rows)) this.#counting.add(orm.name)
    return rows
  }

  async #queryAlone(
    text: string,
    values: readonly unknown[],
    signal: AbortSignal | undefined,
  ): Promise<readonly object[]> {
    this.#checkOpen()
    const orm = this.#own
    if (orm.queryAlone) return orm.queryAlone(text, values, signal)

    // A statement that commits by itself holds no lock while the server waits for this process.
    const rows = await orm.withConnection?.(async (query) => {
      // An ORM may resume long after the abort. Only this statement is refused then, so that the cleanup still runs.
      const send = async <Row>(sql: string, given: readonly unknown[] = []): Promise<readonly Row[]> => {
        if (sql === text) signal?.throwIfAborted()
        return (await query(sql, given).catch((error) => Promise.reject(driverErrorOf(error)))) as Row[]
      }
      const session = { query: send, origin: this, avoidsSettings: this.avoidsSettings }
      if (orm.dialect === 'mysql') return this.#noteCount(orm, await inOwnTransaction<object>(session, text))
      return (await defaultsToReadCommitted(session)) ? send<object>(text, values) : undefined
    }, signal)
    return rows ?? this.#ownTransaction((query) => query(text, values), signal)
  }

  #onConnection<Result>(
    work: (session: StatementSession) => Promise<Result>,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    this.#checkOpen()
    const sessionOf = (query: Query): StatementSession => ({
      query: queryOf(this.orm.dialect, query),
      origin: this,
      avoidsSettings: this.avoidsSettings,
    })
    return (
      this.#own.withConnection?.((query) => work(sessionOf(query)), signal) ??
      this.#ownTransaction((query) => work({ ...sessionOf(query), commitsEachStatement: true }), signal)
    )
  }

  async #queryByIndex(
    text: string,
    values: readonly unknown[],
    signal: AbortSignal | undefined,
  ): Promise<readonly object[]> {
    this.#checkOpen()
    signal?.throwIfAborted()
    const { queryInOneMessage } = this.#own
    const settings = this.#maySetConfig ? [POSTGRES_BY_INDEX] : POSTGRES_SET_BY_INDEX
    if (queryInOneMessage) return queryInOneMessage([...settings, text].join('; '), values, signal)

    return this.#ownTransaction(async (query) => {
      for (const setting of settings) await query(setting, [])
      signal?.throwIfAborted()
      return query(text, values)
    }, signal)
  }

  #checkOpen(): void {
    if (this.#isClosed) throw txError('TX_UNAVAILABLE', 'the outbox or inbox was used after its close()')
  }

  #ownTransaction<Result>(
    send: (query: Query) => Promise<Result>,
    signal: AbortSignal | undefined,
  ): Promise<Result> {
    const orm = this.#own
    // An ORM may resume long after the abort. The transaction then rolls back, before or after its statements.
    const work = async (own: object): Promise<Result> => {
      const query = (await orm.queryIn(own))!
      signal?.throwIfAborted()
      const result = await send(async (text, values) => this.#noteCount(orm, await query(text, values)))
      signal?.throwIfAborted()
      return result
    }
    if (this.avoidsSettings) return orm.transaction(work, { signal })
    return limitedTransaction(orm, work, {
      isolation: ISOLATION[orm.dialect],
      signal,
      idleMs: OWN_IDLE_MS,
      avoidsSetConfig: !this.#maySetConfig,
    })
  }
}
