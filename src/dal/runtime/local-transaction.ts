import type { TransactionSettings } from 'kysely'
import { shownError, type Timer, withTimeout } from '../../platform/base/index.ts'
import { nodeTimers, nodeUnrefTimers } from '../../platform/host/index.ts'
import { OWN_IDLE_MS } from '../../sql/connection/index.ts'
import { statementOf } from '../compile/template.ts'
import { dalError } from '../core/index.ts'
import type { Session } from '../engines/session.ts'
import type { Cluster } from './cluster.ts'
import { Transaction } from './transaction.ts'

/** No database can see a deadlock across sources, so lock waits are limited once a transaction spans several. */
const CROSS_SOURCE_LOCK_TIMEOUT_MS = 3_000

/** Interval of the statements that keep a waiting source from reaching its idle limit, in ms. */
const KEEPALIVE_MS = OWN_IDLE_MS / 3

/** The supplier of connections for a local transaction. */
export interface Lender {
  /** `isKept`: the caller keeps the session beyond one statement. */
  borrow(source: number, isKept: boolean): Promise<Session>
  giveBack(source: number, session: Session): void
}

/** One local transaction in each source. Several of them write only with `crossSourceWrites: 'best-effort'`. */
export class LocalTransaction extends Transaction {
  readonly #lender: Lender
  /** By session with an idle limit, the timer of its next keepalive. */
  readonly #keepalives = new Map<Session, Timer>()

  constructor(cluster: Cluster, lender: Lender, settings: TransactionSettings) {
    super(cluster, settings)
    this.#lender = lender
  }

  override willWrite(sources: readonly number[], tables: string): void {
    const all = [...new Set([...this.written, ...sources])]
    // In a read-only transaction, the database refuses the write with a more useful error.
    if (all.length > 1 && !this.cluster.isBestEffort && this.settings.accessMode !== 'read only')
      throw (
        this.cluster.coordinator?.unavailable() ??
        dalError(
          'DAL_CROSS_SOURCE_WRITE',
          `the write to ${tables} would change ${this.namesOf(all)} together; give sharded() the option transactions, or accept crossSourceWrites: 'best-effort'`,
        )
      )
    super.willWrite(sources, tables)
  }

  /**
   * Makes the server end its part if this process vanishes. Among several sources, each is idle for as long as the statements of
   * the others take, so it gets keepalives.
   */
  async limitIdleTime(session: Session): Promise<void> {
    await session.limitIdleTime()
    if (this.written.size > 1 && session.engine.idleLimitSql) this.#keepAlive(session)
  }

  /** A keepalive that fails marks its session, so that the commit fails. */
  #keepAlive(session: Session): void {
    const send = async (): Promise<void> => {
      if (!session.isInTransaction) return
      await session.query(statementOf('select 1')).catch(() => {})
      if (this.#keepalives.has(session)) this.#keepAlive(session)
    }
    this.#keepalives.set(
      session,
      nodeUnrefTimers.after(KEEPALIVE_MS, () => void send()),
    )
  }

  protected async join(source: number): Promise<Session> {
    const session = await this.#lender.borrow(source, true)
    try {
      const begun = session.begin(this.settings)
      const mayDeadlock = session.isBehindPooler && this.sessions.size > 0
      await (mayDeadlock ? this.#withinConnectTimeout(source, session, begun) : begun)
      return session
    } catch (error) {
      await session.rollback()
      this.#lender.giveBack(source, session)
      throw error
    }
  }

  /** A limit that the application has set, as an option or in the transaction, stays in force. */
  protected override async limitLockWaits(): Promise<void> {
    if (this.sessions.size < 2 || !this.rules.hasLocalLockTimeout) return
    if (this.cluster.lockTimeoutMs !== undefined) return
    if (this.ownSettings.some(({ setsLockTimeout }) => setsLockTimeout)) return

    for (const session of this.sessions.values())
      await session.query(statementOf(`set local lock_timeout = ${CROSS_SOURCE_LOCK_TIMEOUT_MS}`))
  }

  async commit(): Promise<void> {
    this.checkNotAborted()

    // Readers first: if one of them fails, nothing has been committed yet.
    const ordered = [...this.sessions].sort(
      ([a], [b]) => Number(this.written.has(a)) - Number(this.written.has(b)),
    )
    const committed: number[] = []
    try {
      // A deferred constraint must fail before the first commit.
      if (this.written.size > 1 && this.rules.checksDeferredConstraintsOnRequest)
        for (const [, session] of ordered) await session.query(statementOf('set constraints all immediate'))

      for (const [source, session] of ordered) {
        await session.commit()
        if (this.written.has(source)) committed.push(source)
      }
    } catch (cause) {
      throw committed.length === 0 ? cause : this.#partialCommit(committed, cause)
    } finally {
      this.noteCommitted()
      await this.rollback()
    }
  }

  async rollback(): Promise<void> {
    for (const timer of this.#keepalives.values()) timer.cancel()
    this.#keepalives.clear()

    for (const [source, session] of this.sessions) {
      await session.rollback()
      session.explainer = undefined
      this.#lender.giveBack(source, session)
    }
    this.sessions.clear()
  }

  /**
   * A pooler holds `begin` back until it has a free server connection. Transactions that have those connections, also of other
   * processes, may be waiting for the ones that this transaction holds.
   */
  #withinConnectTimeout(source: number, session: Session, begun: Promise<void>): Promise<void> {
    const { name, connections } = this.cluster.sources[source]!
    return withTimeout(nodeTimers, connections.waitMs, begun, () => {
      const error = dalError(
        'DAL_UNAVAILABLE',
        `the pooler in front of ${name} had no free server connection within connectTimeoutMs, ${connections.waitMs} ms; in PgBouncer, pool_size must cover poolSize + 2 connections of each process, and poolSize more with a coordinator`,
      )
      session.abandon(error)
      throw error
    })
  }

  #partialCommit(committed: readonly number[], cause: unknown): Error {
    const rest = [...this.written].filter((source) => !committed.includes(source))
    const message = `the transaction committed in ${this.namesOf(committed)}, but perhaps not in ${this.namesOf(rest)}: ${shownError(cause)}`
    return dalError('DAL_PARTIAL_COMMIT', message, { cause })
  }
}
