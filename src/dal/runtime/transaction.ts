import type { TransactionSettings } from 'kysely'
import { shownError } from '../../base/index.ts'
import type { Transaction as GlobalTransaction, Transactions } from '../../transaction/index.ts'
import type { OpenTransaction } from '../../transaction/internal.ts'
import { type Statement, statementOf } from '../compile/template.ts'
import { dalError } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import { abortedError, type SavepointCommand, type Session } from '../engines/session.ts'
import type { Cluster } from './cluster.ts'
import { RAW_CONTROL, SERIALIZABLE, type Setting } from './settings.ts'
import { unavailable } from './source.ts'

/** No database can see a deadlock across sources, so lock waits are limited once a transaction spans several. */
const CROSS_SOURCE_LOCK_TIMEOUT_MS = 3_000

/** A savepoint, or a setting with the statement that repeats it. */
type Step = { readonly savepoint: string } | { readonly setting: Setting; readonly statement?: Statement }

/** A transaction over the sources that its statements reach. Each source joins with its first statement. */
export abstract class Transaction {
  protected readonly cluster: Cluster
  protected readonly settings: TransactionSettings
  protected readonly sessions: Map<number, Session> = new Map()
  protected readonly written: Set<number> = new Set()
  /** The sources that have run more than settings. */
  readonly #used = new Set<number>()
  /** The open savepoints and the settings in force, oldest first. A source that joins later repeats them. */
  #steps: Step[] = []

  constructor(cluster: Cluster, settings: TransactionSettings) {
    this.cluster = cluster
    this.settings = settings
  }

  protected abstract join(source: number): Promise<Session>
  abstract commit(): Promise<void>
  /** Never fails, and may follow a failed commit. */
  abstract rollback(): Promise<void>

  /** The sources that have run more than settings, in the order of their first use. */
  get sources(): readonly number[] {
    return [...this.#used]
  }

  /** Announces writes, which fails if they could not be committed atomically. */
  willWrite(sources: readonly number[], _tables: string): void {
    for (const source of sources) this.written.add(source)
  }

  async session(source: number): Promise<Session> {
    if (!this.#used.has(source) && this.#used.size > 0) checkNotConfined(this.#confinement)
    const session = await this.#joined(source)
    this.#used.add(source)
    return session
  }

  /** Runs a repeatable setting in each source, and later in each that joins. Returns the sessions that have it now. */
  async set(setting: Setting, statement: Statement): Promise<[RawResult, ReadonlyMap<number, Session>]> {
    if (this.#used.size > 1) checkNotConfined(setting.confinement)
    // One source reports an invalid setting at once, and gives the result.
    const first = await this.#joined(this.sessions.keys().next().value ?? 0)
    const result = await first.query(statement)
    for (const session of this.sessions.values())
      if (session !== first) await orAbort(session, session.query(statement))
    this.#steps.push({ setting, statement })
    return [result, this.sessions]
  }

  /** Announces a setting that only one source will get, which keeps the transaction from using another. */
  confine(setting: Setting): void {
    if (this.#used.size > 1) checkNotConfined(setting.confinement)
    this.#steps.push({ setting })
  }

  async savepoint(command: SavepointCommand, name: string): Promise<void> {
    for (const session of this.sessions.values()) await session.savepoint(command, name)
    this.#noteSavepoint(command, name)
    if (command === 'rollback') await this.limitLockWaits()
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
      this.#noteSavepoint('release', 'fenbu_statement')
      throw error
    }
  }

  noteCommitted(): void {
    for (const source of this.written) this.cluster.sources[source]!.writes++
  }

  protected checkNotAborted(): void {
    for (const session of this.sessions.values()) if (session.isAborted) throw abortedError(session)
  }

  /** Called when a source has joined, and when a rollback to a savepoint may have undone an earlier call. */
  protected async limitLockWaits(): Promise<void> {}

  protected get ownSettings(): readonly Setting[] {
    return this.#steps.flatMap((step) => ('setting' in step ? [step.setting] : []))
  }

  get #confinement(): string | undefined {
    if (this.settings.isolationLevel === 'serializable') return SERIALIZABLE
    return this.ownSettings.find(({ confinement }) => confinement)?.confinement
  }

  async #joined(source: number): Promise<Session> {
    const known = this.sessions.get(source)
    // PostgreSQL refuses statements itself, except the one that rolls back to a savepoint.
    for (const session of this.sessions.values())
      if (session.isAborted && (session !== known || session.engine.name !== 'postgres'))
        throw abortedError(session)
    if (known) return known
    const session = await this.join(source)
    this.sessions.set(source, session)
    for (const step of this.#steps) {
      if ('savepoint' in step) await orAbort(session, session.savepoint('create', step.savepoint))
      else if (step.statement) await orAbort(session, session.query(step.statement))
    }
    if (this.sessions.size > 1) await this.limitLockWaits()
    return session
  }

  #noteSavepoint(command: SavepointCommand, name: string): void {
    if (command === 'create') return void this.#steps.push({ savepoint: name })
    const at = this.#steps.findLastIndex((step) => 'savepoint' in step && step.savepoint === name)
    if (at < 0) return
    // Only PostgreSQL undoes a setting with a rollback to a savepoint.
    const keepsSettings = command === 'release' || this.cluster.engine.name !== 'postgres'
    const kept = command === 'rollback' ? at + 1 : at
    this.#steps = this.#steps.filter((step, index) => index < kept || (keepsSettings && 'setting' in step))
  }
}

/** The supplier of connections for a local transaction. */
export interface Lender {
  /** `isKept`: the caller keeps the session beyond one statement. */
  borrow(source: number, isKept: boolean): Promise<Session>
  giveBack(source: number, session: Session): void
}

/** One local transaction in each source. Several of them write only with `crossSourceWrites: 'best-effort'`. */
export class LocalTransaction extends Transaction {
  readonly #lender: Lender

  constructor(cluster: Cluster, lender: Lender, settings: TransactionSettings) {
    super(cluster, settings)
    this.#lender = lender
  }

  override willWrite(sources: readonly number[], tables: string): void {
    const all = [...new Set([...this.written, ...sources])]
    if (all.length > 1 && !this.cluster.isBestEffort && this.settings.accessMode !== 'read only')
      throw dalError(
        'DAL_CROSS_SOURCE_WRITE',
        `the write to ${tables} would change ${this.#names(all)} together; give sharded() the option transactions, or accept crossSourceWrites: 'best-effort'`,
      )
    super.willWrite(sources, tables)
  }

  protected async join(source: number): Promise<Session> {
    const session = await this.#lender.borrow(source, true)
    try {
      await session.begin(this.settings)
      return session
    } catch (error) {
      await session.rollback()
      this.#lender.giveBack(source, session)
      throw error
    }
  }

  protected override async limitLockWaits(): Promise<void> {
    const { engine, lockTimeoutMs } = this.cluster
    if (this.sessions.size < 2 || engine.name !== 'postgres' || lockTimeoutMs !== undefined) return
    if (this.ownSettings.some(({ setsLockTimeout }) => setsLockTimeout)) return
    for (const session of this.sessions.values())
      await session.query(statementOf(`set local lock_timeout = ${CROSS_SOURCE_LOCK_TIMEOUT_MS}`))
  }

  async commit(): Promise<void> {
    this.checkNotAborted()
    const committed: number[] = []
    // Readers first: if one of them fails, nothing has been committed yet.
    const order = [...this.sessions.keys()].sort(
      (a, b) => Number(this.written.has(a)) - Number(this.written.has(b)),
    )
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
  readonly #end: ((commits: boolean) => Promise<void>) | undefined

  /** Without `end`, the caller of `tx.use` ends the transaction. */
  constructor(
    cluster: Cluster,
    tx: GlobalTransaction,
    settings: TransactionSettings = {},
    end?: (commits: boolean) => Promise<void>,
  ) {
    super(cluster, settings)
    this.#tx = tx
    this.#end = end
  }

  /** Begins a global transaction that lasts until `commit` or `rollback`. */
  static begin(
    cluster: Cluster,
    transactions: Transactions,
    settings: TransactionSettings,
  ): Promise<JoinedTransaction> {
    const isolation = cluster.engine.name === 'sqlite' ? undefined : settings.isolationLevel
    return new Promise((resolve, reject) => {
      const run: Promise<void> = transactions.run(
        { independent: true },
        (tx) =>
          new Promise<void>((commit, rollBack) => {
            if (isolation) (tx as OpenTransaction).setIsolation(isolation)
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
    const { cluster } = this
    const { name, control, connections } = cluster.sources[index]!
    await cluster.checkLayout(index)
    const lent = await this.#tx
      .use(await cluster.handleOf(index))
      .catch((cause) => Promise.reject(unavailable(name, cause)))
    const session = cluster.engine.sharding!.adopt(lent, name, await control.open())
    session.isInTransaction = true
    connections.observe(session)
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

function checkNotConfined(confinement: string | undefined): void {
  if (confinement === undefined) return
  const advice =
    confinement === SERIALIZABLE
      ? 'lock the rows with forUpdate()'
      : confinement === RAW_CONTROL.confinement
        ? "use Kysely's transactions and savepoints"
        : 'send the setting alone, with constant values'
  throw dalError(
    'DAL_UNSUPPORTED',
    `${confinement} cannot span several sources; filter by one shard key, or ${advice}`,
  )
}

/** A source that lacks a savepoint or a setting of the others must not commit. */
async function orAbort(session: Session, step: Promise<unknown>): Promise<void> {
  try {
    await step
  } catch (error) {
    session.isAborted = true
    throw error
  }
}
