import { CompiledQuery, type DatabaseConnection, type QueryResult, type TransactionSettings } from 'kysely'
import { invalidOption } from '../../platform/base/index.ts'
import { ConnectionHolder } from '../../sql/shared.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import { dalError, type Flavor, rulesOf } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { Session } from '../engines/session.ts'
import { decoded } from '../engines/values.ts'
import type { Cluster } from './cluster.ts'
import { JoinedTransaction } from './joined-transaction.ts'
import { type Lender, LocalTransaction } from './local-transaction.ts'
import { COMPILED, type Query } from './query.ts'
import { mayLeaveTransactionOpen, rawControlOf } from './raw-control.ts'
import { RawTransactionWatch } from './raw-transaction-watch.ts'
import type { Freshness, ReplicaAnswer, Replicas } from './replicas.ts'
import { isOutage } from './server-health.ts'
import { RAW_CONTROL, settingOf } from './settings.ts'
import type { Transaction } from './transaction.ts'
import { type ColumnTypes, typedQuery } from './typed-query.ts'

/** The use that a statement makes of one source. */
export interface Access {
  /** The tables, for error messages, if the statement may write. */
  readonly writes?: string | undefined
  /** Set if a replica may answer. */
  readonly freshness?: Freshness | undefined
  /** The statement may change session state, so later statements on this connection need the same session. */
  readonly isSticky?: boolean
}

/** Decides where the statements of a dialect run. */
export interface Router extends ColumnTypes<Connection> {
  open(): Promise<void>
  close(): Promise<void>
  execute(connection: Connection, query: Query): Promise<RawResult>
  stream(connection: Connection, query: Query, rows: number): AsyncIterable<RawResult>
}

type Command = (connection: Connection) => Promise<void> | void

const commands = new WeakMap<CompiledQuery, Command>()

/** A query that runs `action` on the connection instead of SQL. Kysely's `log` shows it as `sql`. */
export function command(sql: string, action: Command): CompiledQuery {
  const query = CompiledQuery.raw(sql)
  commands.set(query, action)
  return query
}

/** Kysely's connection. It takes real connections from the pools only when a statement needs them. */
export class Connection implements DatabaseConnection, Lender {
  transaction: Transaction | undefined
  /** Counts the statements that their signals have aborted. */
  interruptions = 0
  readonly #cluster: Cluster
  readonly #router: Router
  /** Sessions that stay with this connection until it is released, by source. */
  readonly #sticky: (Session | undefined)[] = []
  /** The settings that it has made outside a transaction, oldest first. Each source that it uses repeats them. */
  readonly #settings: Statement[] = []
  /** By source: the number of those that its sticky session has run, and the repetition that is in progress. */
  readonly #repeated: number[] = []
  readonly #repeating: (Promise<void> | undefined)[] = []
  /** The sessions on which a statement is in flight, with their sources. */
  #active: (readonly [number, Session])[] = []
  /** Raw SQL has begun a transaction, which covers the first source only. */
  #isInRawTransaction = false
  /** Set once raw SQL may have begun a transaction. */
  #rawWatch: RawTransactionWatch | undefined
  /** The number of open streams. */
  #streams = 0
  #holder: ConnectionHolder | undefined
  /** The sessions that it has taken from a pool and not yet returned. */
  readonly #held = new Set<Session>()
  /** The number of statements and fetches in flight, and the monotonic time at which the last one ended, in ms. */
  #running = 0
  #lastEndMs = 0

  constructor(cluster: Cluster, router: Router) {
    this.#cluster = cluster
    this.#router = router
  }

  /** True if the next statement may depend on a transaction, or on a setting that an earlier one has made in the first source. */
  get hasState(): boolean {
    return this.transaction !== undefined || this.#sticky[0] !== undefined
  }

  get isInRawTransaction(): boolean {
    return this.#isInRawTransaction
  }

  /** Runs a repeatable setting outside a transaction in the first source, and in each other one before its next statement. */
  async set(statement: Statement): Promise<RawResult> {
    const result = await this.use(0, { isSticky: true }, (session) => session.query(statement))
    this.#repeated[0] = this.#settings.push(statement)
    return result
  }

  /** The session that the next statement in this source will get, if the connection has it already. */
  keptSession(source: number): Session | undefined {
    const { transaction } = this
    const own = transaction instanceof JoinedTransaction ? undefined : this.#sticky[source]
    return transaction?.joinedSession(source) ?? own
  }

  async executeQuery<Row>(query: CompiledQuery): Promise<QueryResult<Row>> {
    const command = query.query.kind === 'RawNode' ? commands.get(query) : undefined
    this.#running++
    try {
      if (!command) return decoded(await this.#execute(query), this.#cluster.columns)
      await command(this)
      return { rows: [] }
    } finally {
      this.#noteEnd()
    }
  }

  async *streamQuery<Row>(query: CompiledQuery, chunkSize = 100): AsyncIterableIterator<QueryResult<Row>> {
    if (!Number.isInteger(chunkSize) || chunkSize <= 0)
      throw invalidOption('stream', 'chunkSize', chunkSize, 'a positive integer')
    const isSelect = query.query.kind === 'SelectQueryNode' || /^\s*select\b/i.test(query.sql)
    this.#running++
    let isOpen = false
    try {
      const results = isSelect
        ? this.#router.stream(this, (await this.#typed(query)) ?? query, chunkSize)
        : [await this.#execute(query)]
      this.#streams++
      isOpen = true
      for await (const result of results) {
        if (result.rows.length === 0) continue
        this.#noteEnd()
        try {
          yield decoded(result, this.#cluster.columns)
        } finally {
          this.#running++
        }
      }
    } finally {
      if (isOpen) this.#streams--
      this.#noteEnd()
    }
  }

  /** Closes its sessions if the application has kept them without a statement since that time. True if it has closed any. */
  revokeIfIdleSince(sinceMs: number): boolean {
    if (this.#running > 0 || this.#lastEndMs > sinceMs || this.#held.size === 0) return false

    const message =
      'destroy() has closed this idle connection, and rolled back its transaction; close the database after the work has ended'
    for (const session of this.#held) session.revoke(dalError('DAL_UNAVAILABLE', message))
    this.#held.clear()
    return true
  }

  #noteEnd(): void {
    this.#running--
    this.#lastEndMs = performance.now()
  }

  /** Kysely 0.29 calls these two when the signal of a statement aborts. */
  cancelQuery(): Promise<void> {
    return this.#interrupt('statement')
  }

  killSession(): Promise<void> {
    return this.#interrupt('session')
  }

  /** Runs `action` on a session of the source. If a replica may answer, `action` can run more than once. */
  async use<Result>(
    source: number,
    access: Access,
    action: (session: Session) => Promise<Result>,
  ): Promise<Result> {
    if (this.#replicasFor(source, access)) {
      const { result, end } = await this.#hold(source, access, action)
      end()
      return result
    }

    const lease = await this.#lease(source, access)
    try {
      return await action(lease.session)
    } finally {
      lease.end()
    }
  }

  /** Starts a stream on a session of the source, and waits for its first rows. Until then, `start` can run more than once. */
  async openStream(
    source: number,
    access: Access,
    start: (session: Session) => AsyncGenerator<RawResult>,
  ): Promise<OpenStream> {
    const begin = async (session: Session): Promise<Pick<OpenStream, 'first' | 'rest'>> => {
      const rest = start(session)
      return { first: (await rest.next()).value, rest }
    }
    const { session, result, end } = await this.#hold(source, access, begin, ({ rest }) =>
      rest.return(undefined),
    )

    const close = async (): Promise<void> => {
      await Promise.allSettled([result.rest.return(undefined)])
      end()
    }
    return { ...result, session, close }
  }

  /**
   * Like `use`, but the caller keeps the session until it calls `end`. A read that a replica fails runs again on the primary,
   * and one that finds the primary down gets a last attempt on a replica. `discard` ends a result that is not returned.
   */
  async #hold<Result>(
    source: number,
    access: Access,
    action: (session: Session) => Promise<Result>,
    discard?: (result: Result) => Promise<unknown>,
  ): Promise<Held<Result>> {
    const replicas = this.#replicasFor(source, access)
    if (!replicas) return this.#holdPrimary(source, access, action)

    // If the primary cannot confirm the layout, the replica does. It is asked after the read: it applies the record of a
    // rebalance before any row moves, so a record that is still unchanged then was so for the read.
    const readThenCheck = async (session: Session): Promise<Result> => {
      const result = await action(session)
      await this.#cluster.checkReplica(source, session).catch(async (error) => {
        await discard?.(result).catch(() => {})
        throw error
      })
      return result
    }
    const isConfirmed = await (this.#cluster.tryCheckLayout(source) ?? true)
    const read = isConfirmed ? action : readThenCheck

    const answer = await replicas.read(access.freshness!, read).catch(() => undefined)
    if (answer) return this.#heldOf(answer)

    try {
      return await this.#holdPrimary(source, access, action)
    } catch (error) {
      const last = isOutage(error) && (await replicas.readWithoutPrimary(access.freshness!, readThenCheck))
      if (!last) throw error
      return this.#heldOf(last)
    }
  }

  #heldOf<Result>({ session, result }: ReplicaAnswer<Result>): Held<Result> {
    this.#held.add(session)
    return { session, result, end: () => this.#return(session) }
  }

  /** The replicas that may answer a statement. */
  #replicasFor(source: number, { freshness }: Access): Replicas | undefined {
    return freshness && !this.transaction && !this.#sticky[source] && this.#settings.length === 0
      ? this.#cluster.replicas[source]
      : undefined
  }

  async #holdPrimary<Result>(
    source: number,
    access: Access,
    action: (session: Session) => Promise<Result>,
  ): Promise<Held<Result>> {
    const lease = await this.#lease(source, access)
    try {
      return { ...lease, result: await action(lease.session) }
    } catch (error) {
      lease.end()
      throw error
    }
  }

  /** A session of the source's primary until `end` is called. */
  async #lease(source: number, { writes, isSticky }: Access): Promise<Lease> {
    const { transaction } = this
    if (writes !== undefined && source !== 0) this.#checkNoRawTransaction(writes)
    if (writes !== undefined) transaction?.willWrite([source], writes)

    const isKept = isSticky === true || this.#streams > 0
    const session = await (transaction ? transaction.session(source) : this.borrow(source, isKept))

    // A rebalance waits for every open transaction only on PostgreSQL. There, a check would also need a second server
    // connection of a pooler, which open transactions may have exhausted.
    const check =
      transaction && !rulesOf(session.engine.name).fenceWaitsForTransactions
        ? this.#cluster.checkLayout(source)
        : undefined
    if (check) await check

    if ((isSticky || this.#rawWatch?.isRunning) && !(transaction instanceof JoinedTransaction))
      this.#sticky[source] = session
    const active = [source, session] as const
    this.#active.push(active)
    const end = (): void => {
      this.#active = this.#active.filter((each) => each !== active)
      if (transaction) return
      if (writes !== undefined) this.#cluster.sources[source]!.writes++
      this.giveBack(source, session)
    }
    return { session, end }
  }

  /** Runs the statements of `action`, which write to these sources, as one statement. */
  async writeAtomically<Result>(
    sources: readonly number[],
    tables: string,
    action: () => Promise<Result>,
  ): Promise<Result> {
    this.#checkNoRawTransaction(tables)
    const outer = this.transaction
    const transaction = outer ?? (await this.#newTransaction({}, sources.length > 1, sources))
    this.transaction = transaction
    try {
      transaction.willWrite(sources, tables)
      // One order for all statements, so that they do not deadlock on the write locks of SQLite files or on pool slots.
      for (const source of sources.toSorted((a, b) => a - b)) {
        const session = await transaction.session(source)
        // A coordinator gives its branches a limit of its own.
        if (!outer && transaction instanceof LocalTransaction) await transaction.limitIdleTime(session)
      }
      if (outer) return await outer.atomically(action)
      const result = await action()
      await transaction.commit()
      return result
    } catch (error) {
      if (!outer) await transaction.rollback()
      throw error
    } finally {
      this.transaction = outer
    }
  }

  async begin(settings: TransactionSettings): Promise<void> {
    if (this.transaction)
      throw dalError('DAL_UNSUPPORTED', 'this connection is already in a transaction; use a savepoint')
    const isSingle = this.#cluster.sources.length === 1
    const transaction = await this.#newTransaction(settings, !isSingle && settings.accessMode !== 'read only')
    if (isSingle) await transaction.session(0)
    this.transaction = transaction
  }

  /** A failed commit keeps the transaction, which Kysely then rolls back. */
  async end(commits: boolean): Promise<void> {
    await (commits ? this.transaction?.commit() : this.transaction?.rollback())
    this.transaction = undefined
  }

  borrow(source: number, isKept: boolean): Promise<Session> {
    if ((this.#repeated[source] ?? 0) === this.#settings.length) return this.#take(source, isKept)

    // The parts of one statement may ask for the same source at once.
    this.#repeating[source] ??= this.#repeatSettings(source).finally(() => {
      this.#repeating[source] = undefined
    })
    return this.#repeating[source].then(() => this.#take(source, isKept))
  }

  async #repeatSettings(source: number): Promise<void> {
    this.#sticky[source] ??= await this.#take(source, true)
    for (const statement of this.#settings.slice(this.#repeated[source])) {
      await this.#sticky[source].query(statement)
      this.#repeated[source] = (this.#repeated[source] ?? 0) + 1
    }
  }

  async #take(source: number, isKept: boolean): Promise<Session> {
    const { sources } = this.#cluster
    // A check that is due comes first, because it notices a silent source. From then on it fails sooner than an attempt to
    // connect, during which a transaction would hold its other sources.
    const due = this.#cluster.checkLayout(source)
    if (due) await due

    // A caller that keeps its session beyond one statement may wait for another source meanwhile, so it needs admission.
    const needsAdmission = isKept && sources.length > 1
    // The callback of a transaction may be waiting for a statement or a stream outside of it, which must not queue behind others.
    if (needsAdmission) this.#holder ??= new ConnectionHolder(undefined, this.transaction === undefined)
    const holder = needsAdmission ? this.#holder : undefined
    const session = this.#sticky[source] ?? (await sources[source]!.connections.acquire(holder))
    this.#held.add(session)

    // After the wait for a session, and also for one that is held already: a rebalance may have run meanwhile.
    const check = this.#cluster.checkLayout(source)
    if (check)
      await check.catch((error) => {
        this.giveBack(source, session)
        throw error
      })
    return session
  }

  giveBack(source: number, session: Session): void {
    if (this.#sticky[source] !== session) this.#return(session)
  }

  /** Fails if raw SQL has left a transaction open, whose statements have reported success. */
  async release(): Promise<void> {
    if (this.transaction) await this.end(false)
    const sessions = this.#sticky.splice(0)
    const repeated = this.#repeated.splice(0)
    this.#settings.length = 0
    try {
      if (this.#rawWatch) await this.#rawWatch.end(sessions)
    } finally {
      for (const [source, session] of sessions.entries()) {
        if (!session) continue
        // The application's own cleanup, such as `discard all`, may have reached only the first source.
        if (source > 0 && repeated[source]) session.isLost = true
        this.#return(session)
      }
    }
  }

  #return(session: Session): void {
    this.#held.delete(session)
    session.release()
  }

  #execute(query: Query): Promise<RawResult> {
    const mayBegin = query.query.kind === 'RawNode' && mayLeaveTransactionOpen(query.sql)
    if (mayBegin && this.transaction && /^\s*set\b.*(?<![\w@])(?:@@)?autocommit\s*:?=/is.test(query.sql))
      throw dalError(
        'DAL_UNSUPPORTED',
        'autocommit cannot be changed within a transaction; remove that statement',
      )

    if (mayBegin && !this.transaction) this.#rawWatch ??= new RawTransactionWatch()
    if (!this.#rawWatch) return this.#route(query)
    return this.#rawWatch.run(mayBegin ? query.sql : undefined, () => this.#route(query))
  }

  #route(query: Query): Promise<RawResult> {
    return (
      this.#applyRawControl(query) ??
      this.#applySetting(query) ??
      this.#typed(query)?.then((typed) => this.#router.execute(this, typed)) ??
      this.#router.execute(this, query)
    )
  }

  #typed(query: Query): Promise<Query> | undefined {
    return typedQuery(query, this.#cluster.engine, this.#router, this)
  }

  /** Gives a savepoint statement to every source of the transaction. Undefined if the router is to run the statement. */
  #applyRawControl(query: Query): Promise<RawResult> | undefined {
    if (query.query.kind !== 'RawNode' || this.#cluster.sources.length === 1) return undefined
    const control = rawControlOf(query.sql, this.#cluster.engine.name as Flavor)
    if (!control || query[COMPILED]?.hint?.source !== undefined) return undefined
    const { transaction } = this
    if (transaction && control.kind === 'savepoint')
      return transaction.savepoint(control.command, control.name).then(() => ({ columns: [], rows: [] }))
    if (transaction) transaction.confine(RAW_CONTROL)
    else if (control.kind === 'begin' || control.kind === 'end')
      this.#isInRawTransaction = control.kind === 'begin'
    return undefined
  }

  #checkNoRawTransaction(tables: string): void {
    if (this.#isInRawTransaction)
      throw dalError(
        'DAL_UNSUPPORTED',
        `a transaction that raw SQL has begun would not cover the write to ${tables}; use db.transaction()`,
      )
  }

  /** Gives a setting to every source of the transaction. Undefined if the router is to run the statement. */
  #applySetting(query: Query): Promise<RawResult> | undefined {
    const { transaction } = this
    if (!transaction || this.#cluster.sources.length === 1) return undefined
    const setting = settingOf(query, this.#cluster.engine.name as Flavor)
    if (!setting || query[COMPILED]?.hint?.source !== undefined) return undefined
    if (!setting.isRepeatable) return void transaction.confine(setting)
    return transaction.set(setting, query).then(([result, sessions]) => {
      // Without `local`, the setting outlives the transaction.
      if (transaction instanceof LocalTransaction)
        for (const [source, session] of sessions) this.#sticky[source] = session
      return result
    })
  }

  async #newTransaction(
    settings: TransactionSettings,
    maySpanSources: boolean,
    sources?: readonly number[],
  ): Promise<Transaction> {
    const refresh = maySpanSources ? this.#cluster.coordinator?.refresh(sources) : undefined
    if (refresh) await refresh

    const { transactions } = this.#cluster
    if (transactions && maySpanSources) return JoinedTransaction.begin(this.#cluster, transactions, settings)
    return new LocalTransaction(this.#cluster, this, settings)
  }

  /** A statement on a replica runs to its end. */
  async #interrupt(scope: 'statement' | 'session'): Promise<void> {
    this.interruptions++
    for (const [source, session] of this.#active)
      await this.#cluster.sources[source]!.control.use(async (control) => {
        // The session may have gone on to another caller's statement meanwhile.
        const isActive = this.#active.some(([, each]) => each === session)
        if (isActive && session.interruptSql) await control.query(statementOf(session.interruptSql(scope)))
      })
  }
}

interface Lease {
  readonly session: Session
  end(): void
}

/** A result with the session that has produced it. */
interface Held<Result> extends Lease {
  readonly result: Result
}

/** A stream whose first rows have arrived. It holds its session until it is closed. */
export interface OpenStream {
  readonly first: RawResult
  readonly rest: AsyncGenerator<RawResult>
  readonly session: Session
  /** Never fails: a session that could not end its stream does not return to the pool. */
  close(): Promise<void>
}

/** Yields all results of a stream, and closes it. */
export async function* resultsOf(stream: OpenStream): AsyncGenerator<RawResult> {
  try {
    yield stream.first
    yield* stream.rest
  } finally {
    await stream.close()
  }
}
