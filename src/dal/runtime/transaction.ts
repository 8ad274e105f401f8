import type { TransactionSettings } from 'kysely'
import { shownError } from '../../base/index.ts'
import type { Transaction as GlobalTransaction, Transactions } from '../../transaction/index.ts'
import { statementOf } from '../compile/template.ts'
import { dalError } from '../core/index.ts'
import { abortedError, type SavepointCommand, type Session } from '../engines/session.ts'
import type { Cluster } from './cluster.ts'
import { unavailable } from './source.ts'

/** No database can see a deadlock across sources, so lock waits are limited once a transaction spans several. */
const CROSS_SOURCE_LOCK_TIMEOUT_MS = 3_000

/** A transaction over the sources that its statements reach. Each source joins with its first statement. */
export abstract class Transaction {
  protected readonly cluster: Cluster
  protected readonly sessions: Map<number, Session> = new Map()
  protected readonly written: Set<number> = new Set()
  /** The open savepoints, oldest first. A source that joins later gets them too. */
  readonly #savepoints: string[] = []

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  protected abstract join(source: number): Promise<Session>
  abstract commit(): Promise<void>
  /** Never fails, and may follow a failed commit. */
  abstract rollback(): Promise<void>

  get sources(): readonly number[] {
    return [...this.sessions.keys()]
  }

  /** Announces writes, which fails if they could not be committed atomically. */
  willWrite(sources: readonly number[], _tables: string): void {
    for (const source of sources) this.written.add(source)
  }

  async session(source: number): Promise<Session> {
    const known = this.sessions.get(source)
    // PostgreSQL refuses statements itself, except the one that rolls back to a savepoint.
    for (const session of this.sessions.values())
      if (session.isAborted && (session !== known || session.engine.name !== 'postgres'))
        throw abortedError(session)
    if (known) return known
    const session = await this.join(source)
    this.sessions.set(source, session)
    for (const name of this.#savepoints) await session.savepoint('create', name)
    return session
  }

  async savepoint(command: SavepointCommand, name: string): Promise<void> {
    for (const session of this.sessions.values()) await session.savepoint(command, name)
    const at = this.#savepoints.lastIndexOf(name)
    if (command === 'create') this.#savepoints.push(name)
    else if (at >= 0) this.#savepoints.length = command === 'rollback' ? at + 1 : at
  }

  /** Makes the statements of `action` one statement: if any fails, none has an effect. */
  async atomically<Result>(action: () => Promise<Result>): Promise<Result> {
    await this.savepoint('create', 'fenbu_statement')
    try {
      const result = await action()
      await this.savepoint('release', 'fenbu_statement')
      return result
    } catch (error) {
      for (const session of this.sessions.values())
        await session.savepoint('rollback', 'fenbu_statement').catch(() => (session.isAborted = true))
      this.#savepoints.pop()
      throw error
    }
  }

  noteCommitted(): void {
    for (const source of this.written) this.cluster.sources[source]!.writes++
  }

  protected checkNotAborted(): void {
    for (const session of this.sessions.values()) if (session.isAborted) throw abortedError(session)
  }
}

/** The supplier of connections for a local transaction. */
export interface Lender {
  borrow(source: number): Promise<Session>
  giveBack(source: number, session: Session): void
}

/** One local transaction in each source. Several of them write only with `crossSourceWrites: 'best-effort'`. */
export class LocalTransaction extends Transaction {
  readonly #lender: Lender
  readonly #settings: TransactionSettings

  constructor(cluster: Cluster, lender: Lender, settings: TransactionSettings) {
    super(cluster)
    this.#lender = lender
    this.#settings = settings
  }

  override willWrite(sources: readonly number[], tables: string): void {
    const all = [...new Set([...this.written, ...sources])]
    if (all.length > 1 && !this.cluster.isBestEffort && this.#settings.accessMode !== 'read only')
      throw dalError(
        'DAL_CROSS_SOURCE_WRITE',
        `the write to ${tables} would change ${this.#names(all)} together; give sharded() the option transactions, or accept crossSourceWrites: 'best-effort'`,
      )
    super.willWrite(sources, tables)
  }

  protected async join(source: number): Promise<Session> {
    const others = [...this.sessions.values()]
    checkIsolation(this.#settings, others.length)
    const session = await this.#lender.borrow(source)
    try {
      await session.begin(this.#settings)
      if (others.length > 0 && session.engine.name === 'postgres' && this.cluster.lockTimeoutMs === undefined)
        for (const each of [...others, session])
          await each.query(statementOf(`set local lock_timeout = ${CROSS_SOURCE_LOCK_TIMEOUT_MS}`))
      return session
    } catch (error) {
      await session.rollback()
      this.#lender.giveBack(source, session)
      throw error
    }
  }

  async commit(): Promise<void> {
    this.checkNotAborted()
    const committed: number[] = []
    // Readers first: if one of them fails, nothing has been committed yet.
    const order = this.sources.toSorted((a, b) => Number(this.written.has(a)) - Number(this.written.has(b)))
    try {
      // A deferred constraint must fail before the first commit.
      if (this.written.size > 1 && this.cluster.engine.name === 'postgres')
        for (const source of order)
          await this.sessions.get(source)!.query(statementOf('set constraints all immediate'))
      for (const source of order) {
        await this.sessions.get(source)!.commit()
        if (this.written.has(source)) committed.push(source)
      }
    } catch (cause) {
      if (committed.length === 0) throw cause
      const rest = [...this.written].filter((source) => !committed.includes(source))
      const message = `the transaction committed in ${this.#names(committed)}, but perhaps not in ${this.#names(rest)}: ${shownError(cause)}`
      throw dalError('DAL_PARTIAL_COMMIT', message, { cause })
    } finally {
      this.noteCommitted()
      await this.rollback()
    }
  }

  async rollback(): Promise<void> {
    for (const [source, session] of this.sessions) {
      await session.rollback()
      this.#lender.giveBack(source, session)
    }
    this.sessions.clear()
  }

  #names(sources: readonly number[]): string {
    return sources.map((source) => this.cluster.sources[source]!.name).join(' and ')
  }
}

/** The branches of a transaction of `fenbu/transaction`, which commits or rolls back all of them. */
export class JoinedTransaction extends Transaction {
  readonly #tx: GlobalTransaction
  readonly #settings: TransactionSettings
  readonly #end: ((commits: boolean) => Promise<void>) | undefined

  /** Without `end`, the caller of `tx.use` ends the transaction. */
  constructor(
    cluster: Cluster,
    tx: GlobalTransaction,
    settings: TransactionSettings = {},
    end?: (commits: boolean) => Promise<void>,
  ) {
    super(cluster)
    this.#tx = tx
    this.#settings = settings
    this.#end = end
  }

  /** Begins a global transaction that lasts until `commit` or `rollback`. */
  static begin(
    cluster: Cluster,
    transactions: Transactions,
    settings: TransactionSettings,
  ): Promise<JoinedTransaction> {
    if (settings.isolationLevel && cluster.engine.name === 'mysql')
      throw dalError(
        'DAL_UNSUPPORTED',
        'an XA branch on MySQL has the default isolation level of the server; leave out setIsolationLevel',
      )
    return new Promise((resolve, reject) => {
      const run: Promise<void> = transactions.run(
        { independent: true },
        (tx) =>
          new Promise<void>((commit, rollBack) => {
            const end = (commits: boolean): Promise<void> => {
              if (commits) commit()
              else rollBack(new Error('rolled back by the application'))
              return commits ? run : run.catch(() => {})
            }
            resolve(new JoinedTransaction(cluster, tx, settings, end))
          }),
      )
      run.catch(reject)
    })
  }

  protected async join(index: number): Promise<Session> {
    checkIsolation(this.#settings, this.sessions.size)
    const { cluster } = this
    const { name, control } = cluster.sources[index]!
    await cluster.checkLayout(index)
    const lent = await this.#tx
      .use(await cluster.handleOf(index))
      .catch((cause) => Promise.reject(unavailable(name, cause)))
    const session = cluster.engine.sharding!.adopt(lent, name, await control.open())
    session.isInTransaction = true
    const { isolationLevel } = this.#settings
    if (isolationLevel && cluster.engine.name === 'postgres')
      await session.query(statementOf(`set transaction isolation level ${isolationLevel}`))
    return session
  }

  async commit(): Promise<void> {
    this.checkNotAborted()
    await this.#end!(true).finally(() => this.noteCommitted())
  }

  rollback(): Promise<void> {
    return this.#end!(false)
  }
}

function checkIsolation({ isolationLevel }: TransactionSettings, joined: number): void {
  if (joined > 0 && isolationLevel === 'serializable')
    throw dalError(
      'DAL_UNSUPPORTED',
      'a serializable transaction cannot span several sources; filter by one shard key, or lock the rows with forUpdate()',
    )
}
