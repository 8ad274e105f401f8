import { describeError, isFenbuError } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { TransactionId, Vote } from '../../protocols/atomic-commit/index.ts'
import type { Session } from '../../sql/internal.ts'
import { ConnectionHolder, isSingleDml, type Permit, txError } from '../../sql/internal.ts'
import { callerOf } from '../remote/protocol.ts'
import type { BranchId } from './branch-id.ts'
import type { CommitMarkers } from './commit-markers.ts'
import type { LastAgent } from './last-agent.ts'
import type { BranchChanges, BranchLimits, Dialect, ResourceManager } from './resource-manager.ts'

/** The application's function, which uses the connections of a transaction. */
export interface Work {
  readonly hasReturned: boolean
  readonly holder: ConnectionHolder
  /** Calls `listener`, at once or later, if the transaction is rolled back while the function is still running. */
  onRevoked?(listener: () => void): void
}

/**
 * - `active`: the changes are lost with the connection.
 * - `notifying`: has voted read-only, and stays open until the outcome, because its commit may deliver a NOTIFY.
 * - `committing`: a one-phase commit was sent.
 * - `prepared`: the server may have prepared the branch, which then survives this process.
 * - `detached`: left to recovery.
 * - `heuristic`: decided to commit, but the database has neither the prepared branch nor its commit marker.
 */
type State = 'active' | 'notifying' | 'committing' | 'prepared' | 'detached' | 'heuristic' | 'ended'

/**
 * The work of one transaction in one database: an XA branch. It owns the connection, and knows the order of the steps. The
 * database's `Dialect` has the statements for each step.
 *
 * The coordinator resends a message that is not answered in time, and may abort while a prepare is running. So the methods that
 * complete a branch run one at a time, and each may be repeated.
 */
export class Branch {
  readonly database: string
  readonly ended: Promise<void>
  /** Error of the last failed prepare, commit or rollback. */
  problem: unknown
  /** The database no longer had the prepared branch when the decision was last sent. */
  wasMissing = false
  /** `enforceDeadline` has destroyed its connection. */
  hasTimedOut = false
  /** The connection proxy that the application gets from `tx.use`. */
  handle: unknown
  readonly #database: ResourceManager
  readonly #dialect: Dialect
  readonly #markers: CommitMarkers | undefined
  readonly #id: BranchId
  readonly #work: Work | undefined
  #end: () => void = () => {}
  #state: State
  /** The coordinator has started to complete the branch, so the application may no longer use the connection. */
  #isRevoked = false
  #session: Session | undefined
  /** The admission for the connection on which the branch began. A later one takes none, so that a decision never queues. */
  #permit: Permit | undefined
  #changes: BranchChanges | undefined
  /** The changes that `insert` has found, and the number of statements that had been sent then. A later one invalidates them. */
  #inspected: { readonly changes: BranchChanges | undefined; readonly sent: number } | undefined
  /** Resolves when the last call of `#serialized` has ended. */
  #last: Promise<unknown> | undefined
  #pendingCalls = 0
  /** Time at which `enforceDeadline` first saw the call that is running. */
  #seenAtMs: number | undefined

  private constructor(
    database: ResourceManager,
    branchId: BranchId,
    begun?: { readonly session: Session; readonly work: Work; readonly permit: Permit | undefined },
  ) {
    this.database = database.name
    this.#database = database
    this.#dialect = database.dialect
    // A remote branch has its own row in `fenbu_part`, and no local coordinator that would compact its marker.
    this.#markers = callerOf(branchId.transaction) ? undefined : database.markers
    this.#id = branchId
    this.#session = begun?.session
    this.#permit = begun?.permit
    this.#work = begun?.work
    this.#state = begun ? 'active' : 'prepared'
    this.ended = new Promise((resolve) => {
      this.#end = resolve
    })
  }

  /** Waits for a connection, and starts a branch on it. `mayDefer` lets the start travel with the first statement. */
  static async begin(
    database: ResourceManager,
    transaction: TransactionId,
    work: Work,
    limits: BranchLimits,
    mayDefer = false,
  ): Promise<Branch> {
    const permit = database.pool?.request(work.holder, database.name)
    let session: Session
    try {
      if (permit?.granted) await permit.granted
      session = await database.open()
    } catch (error) {
      permit?.release()
      throw error
    }
    if (permit) database.pool!.connected(permit)

    const branch = new Branch(database, { transaction, database: database.name }, { session, work, permit })
    let stage: 'unused' | 'beginning' | 'begun' = 'unused'

    // The coordinator does not know the branch yet, so it cannot end a wait for a silent connection. If the transaction is
    // rolled back now, the branch gives up the connection itself, and destroys it if a statement may be in flight.
    if (database.dialect.queuesStatements)
      work.onRevoked?.(() => {
        if (stage !== 'begun') branch.#release(stage === 'beginning')
      })
    if (!branch.#session) throw branch.#over()

    stage = 'beginning'
    try {
      // Only real promises are awaited, here and below: each one costs a call of the AsyncLocalStorage hooks.
      const lent = session.lend(() => branch.#revocation())
      branch.handle = lent instanceof Promise ? await lent : lent
      const begun = database.dialect.begin(session, branch.#id, limits, mayDefer)
      if (begun) await begun
      if (!branch.#session) throw branch.#over()
      stage = 'begun'
      return branch
    } catch (error) {
      branch.#release(true)
      throw error
    }
  }

  /** A branch that another connection or process may have prepared. */
  static recovered(database: ResourceManager, transaction: TransactionId, isNamed = false): Branch {
    return new Branch(database, { transaction, database: database.name, isNamed })
  }

  /** The decision was sent, and the database failed to apply it. */
  get isStuck(): boolean {
    return this.#state === 'prepared' && this.problem !== undefined
  }

  get hasEnded(): boolean {
    return this.#state === 'ended'
  }

  get isHeuristic(): boolean {
    return this.#state === 'heuristic'
  }

  /** Counts the connection as one of `holder` from now on. The caller must end or detach the branch in time. */
  handOver(holder: ConnectionHolder): void {
    this.#permit?.handOver(holder)
  }

  /** Runs one of fenbu's own statements in the branch, with the role that the branch began with. */
  query<Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]> {
    const error = this.#revocation()
    if (error) return Promise.reject(error)

    const session = this.#session!
    const send = () =>
      session.repeat && text.startsWith('insert ')
        ? session.repeat<Row>(text, values)
        : session.query<Row>(text, values)

    const { guard } = session
    if (guard?.mayHaveSetRole) return this.#dialect.withOwnRole!(session, send)
    return guard ? guard.send(isSingleDml(text) ? text : undefined, send) : send()
  }

  /**
   * Runs one of fenbu's own inserts of one row. Its RETURNING clause also inspects the branch. If no statement follows, the
   * commit uses that result, and saves a round trip.
   */
  insert(text: string, values: readonly unknown[]): Promise<unknown> {
    const { inspection } = this.#dialect
    const guard = this.#session?.guard
    if (!inspection || !guard || guard.mayHaveSetRole) return this.query(text, values)

    const inserted = this.query(`${text} returning ${inspection.sql}`, values)
    const { sent } = guard
    return inserted.then(([row]) => {
      this.#inspected = { changes: row === undefined ? undefined : inspection.changesOf(row), sent }
    })
  }

  /** Runs one of fenbu's own statements after the application's last one, together with the next one if possible. */
  defer(text: string, values: readonly string[]): Promise<unknown> | undefined {
    const session = this.#session
    if (this.#isRevoked || !session?.defer || !session.guard?.isIdle || session.guard.mayHaveSetRole)
      return this.query(text, values)
    session.defer(text, values)
    return undefined
  }

  /**
   * Phase one. Returns the vote, or undefined if it was requested before. `forgotten` means that the result of the
   * prepare is unknown, so the transaction must abort.
   */
  prepare(): Promise<Vote | 'forgotten' | undefined> {
    return this.#serialized(async () => {
      if (this.#state !== 'active') return undefined
      const session = this.#session!

      try {
        if (session.guard) await session.guard.finish()
        const marker = this.#markers?.rowFor(this.#id)

        // Some dialects inspect and prepare in one round trip. The state changes before a statement that may prepare the
        // branch, because that statement may take effect and lose its reply.
        this.#state = 'prepared'
        if (await this.#dialect.prepareIfChanged?.(session, this.#id, marker)) return 'yes'

        this.#state = 'active'
        const changes = await this.#dialect.inspect(session, this.#id)
        if (!changes.hasChanged) return await this.#voteReadOnly()

        this.#state = 'prepared'
        await this.#dialect.prepare(session, this.#id, marker, changes)
        return 'yes'
      } catch (error) {
        this.problem = error

        // Unless the server has refused it, the prepare may have succeeded. The connection is then destroyed, and the
        // coordinator's abort rolls the branch back on another one.
        const isPrepared = this.#state === 'prepared' && !this.#dialect.isRefusal(error)
        if (isPrepared) this.#release(true)
        else await this.#rollBack()
        return isPrepared ? 'forgotten' : 'no'
      }
    })
  }

  /**
   * Votes without preparing: `yes` leaves the branch open for `commitAsLastAgent`. Undefined if it has voted before.
   */
  voteAsLastAgent(agent: LastAgent): Promise<Vote | undefined> {
    return this.#serialized(async () => {
      if (this.#changes !== undefined || this.#state !== 'active') return undefined
      try {
        await this.#session!.guard?.finish()
        this.#changes = await agent.inspect(this.#session!, this.#id, this.#knownChanges)
        if (this.#changes.hasChanged) return 'yes'
        return await this.#voteReadOnly()
      } catch (error) {
        this.problem = error
        await this.#rollBack()
        return 'no'
      }
    })
  }

  /** Commits the last agent's branch. False if the database refused, undefined if it did not answer. */
  commitAsLastAgent(commit: (session: Session) => Promise<void>): Promise<boolean | undefined> {
    return this.#serialized(async () => {
      if (this.#state !== 'active') return false
      try {
        await commit(this.#session!)
        this.#finish()
        return true
      } catch (error) {
        this.problem = error
        const isRefused = this.#dialect.isRefusal(error)
        if (isRefused) await this.#rollBack()
        else this.#finish(true)
        return isRefused ? false : undefined
      }
    })
  }

  /** One-phase commit of a transaction's only branch. Undefined while the outcome is unknown: call it again. */
  commitOnePhase(): Promise<boolean | undefined> {
    return this.#serialized(async () => {
      if (this.#state === 'committing') return this.#queryCommitStatus()
      if (this.#state !== 'active') return undefined
      const session = this.#session!

      try {
        if (session.guard) await session.guard.finish()

        // The changes are read before the commit, because `#queryCommitStatus` needs them if its reply is lost.
        this.#changes =
          this.#knownChanges ??
          this.#dialect.changesAtStart?.(session) ??
          (await this.#dialect.inspect(session, this.#id))

        this.#state = 'committing'
        await this.#dialect.commitOnePhase(session, this.#id)
        this.#finish()
        return true
      } catch (error) {
        this.problem = error

        // A commit that was sent and not refused may have succeeded. Another connection asks the server.
        const isRefused = this.#dialect.isRefusal(error) || isFenbuError(error, 'TX_ENDED_WITHIN')
        if (this.#state === 'committing' && !isRefused) {
          this.#release(true)
          return this.#queryCommitStatus()
        }

        await this.#rollBack()
        return false
      }
    })
  }

  /** Phase two. False if the commit failed or the branch was rolled back heuristically: call it again. */
  commit(): Promise<boolean> {
    return this.#serialized(() => this.#applyDecision('commit'))
  }

  /** Called when the transaction has committed. Does nothing unless the branch is `notifying`. */
  deliverNotifications(): void {
    if (this.#state !== 'notifying') return

    this.#state = 'committing'
    void this.#serialized(async () => {
      try {
        await this.#dialect.commitOnePhase(this.#session!, this.#id)
        this.#finish()
      } catch (error) {
        this.#finish(true)
        const text = `${this.#id.transaction} has committed, but its read-only branch has failed to commit, so any NOTIFY in ${this.database} may be lost: ${describeError(error)}`
        warn(text, { type: 'FenbuNotificationLost' })
      }
    })
  }

  /** Rolls back an active or prepared branch. False if that failed and is left to recovery. */
  abort(): Promise<boolean> {
    return this.#serialized(async () => {
      if (this.#state === 'prepared') return this.#applyDecision('rollback')
      if (this.#state === 'active') await this.#rollBackWork()
      return true
    })
  }

  /** Releases the connection. An active branch is rolled back; a prepared one is left to recovery. */
  async detach(): Promise<void> {
    await this.#serialized(async () => {
      if (this.#state === 'active') await this.#rollBackWork()
      else if (this.#state === 'notifying') await this.#rollBack()
      else if (this.#state === 'prepared') this.#finish(!this.#dialect.detachesPrepared, 'detached')
      else if (this.#state === 'committing') this.#finish()
    })
  }

  /**
   * Destroys the connection if a prepare, commit or rollback has been running for `limitMs`. That call then fails as after a
   * lost connection, and the calls behind it take a new one. Called periodically.
   */
  enforceDeadline(nowMs: number, limitMs: number): void {
    if (this.#pendingCalls === 0 || !this.#session || !this.#dialect.queuesStatements) return
    this.#seenAtMs ??= nowMs
    if (nowMs - this.#seenAtMs < limitMs) return
    this.hasTimedOut = true
    this.#keepPermitWhileRunning(nowMs - this.#seenAtMs)
    this.#release(true)
  }

  /** A commit that waits for a replica keeps its server connection after the close, so it still counts against the pool. */
  #keepPermitWhileRunning(ageMs: number): void {
    const permit = this.#permit
    const { abandoned } = this.#database
    if (!permit?.isGranted || !abandoned) return

    this.#permit = undefined
    permit.handOver(new ConnectionHolder())
    void abandoned.untilEnded(ageMs).then(() => permit.release())
  }

  get #knownChanges(): BranchChanges | undefined {
    return this.#inspected?.sent === this.#session!.guard?.sent ? this.#inspected?.changes : undefined
  }

  #revocation(): Error | undefined {
    return this.#isRevoked ? this.#over() : undefined
  }

  #over(): Error {
    return txError('TX_OVER', `${this.database} was used after the end of ${this.#id.transaction}`)
  }

  /** Runs a step of the branch's completion after the earlier ones. The first step ends the application's use of the connection. */
  #serialized<Result>(action: () => Promise<Result>): Promise<Result> {
    this.#isRevoked = true

    const done = this.#pendingCalls++ === 0 ? action() : this.#last!.then(action)
    const ended = (): void => {
      this.#pendingCalls--
      this.#seenAtMs = undefined
    }
    this.#last = done.then(ended, ended)
    return done
  }

  /** A branch without changes needs no decision, so it ends at once, unless its commit can have an effect. */
  async #voteReadOnly(): Promise<Vote> {
    if (this.#dialect.notifiesAtCommit) this.#state = 'notifying'
    else {
      await this.#dialect.commitOnePhase(this.#session!, this.#id)
      this.#finish()
    }
    return 'read-only'
  }

  /** Asks the server whether a one-phase commit without a reply has succeeded. Undefined while that is unknown. */
  async #queryCommitStatus(): Promise<boolean | undefined> {
    const changes = this.#changes!
    // A read-only branch has nothing to lose.
    let isCommitted = changes.hasChanged ? undefined : true
    try {
      isCommitted ??= await this.#dialect.hasCommitted(await this.#connect(), changes)
    } catch (error) {
      this.problem = error
      this.#release(!this.#dialect.isRefusal(error))
    }
    if (isCommitted !== undefined) this.#finish()
    return isCommitted
  }

  async #applyDecision(decision: 'commit' | 'rollback'): Promise<boolean> {
    if (this.#state === 'detached') return false

    try {
      if (this.#state !== 'ended') {
        const session = this.#session ?? (await this.#connect())
        const wasPrepared = await this.#dialect.complete(session, this.#id, decision)
        this.wasMissing = !wasPrepared

        // A missing branch has committed earlier if its commit marker exists. Otherwise someone has rolled it back.
        if (this.wasMissing && decision === 'commit' && !(await this.#hasCommitMarker())) {
          this.#finish(false, 'heuristic')
          return false
        }
      }
      this.#finish()

      // The commit is already visible, but the decision must stay in the log until the commit is durable.
      if (this.#dialect.syncDecision) await this.#dialect.syncDecision(decision)
      return true
    } catch (error) {
      this.problem = error

      // On some servers a prepared branch stays attached to the connection that prepared it. Such a connection must not
      // return to the pool, even if it works.
      const mayHoldBranch = this.#work !== undefined && !this.#dialect.detachesPrepared
      this.#release(!this.#dialect.isRefusal(error) || mayHoldBranch)
      return false
    }
  }

  /**
   * A missing branch may have been committed by an attempt whose reply was lost, by another lease owner, or by an
   * operator.
   */
  async #hasCommitMarker(): Promise<boolean> {
    const markers = this.#markers
    return markers === undefined || markers.has(this.#session!, this.#id)
  }

  /** Rolls back a branch that was never asked to commit, and records whether the application had already ended it. */
  async #rollBackWork(): Promise<void> {
    if (this.#dialect.checkNotEnded && this.#work?.hasReturned)
      await this.#dialect.checkNotEnded(this.#session!, this.#id).catch((error) => {
        // Other errors mean that the transaction is still open, or that the server rolls it back.
        if (isFenbuError(error, 'TX_ENDED_WITHIN')) this.problem = error
      })
    await this.#rollBack()
  }

  /** Never waits for the application's function, which may itself be waiting for this connection. */
  async #rollBack(): Promise<void> {
    if (this.#work?.hasReturned === false && this.#dialect.queuesStatements) return this.#finish(true)
    try {
      await this.#dialect.rollBack(this.#session!, this.#id)
      this.#finish()
    } catch {
      // The server rolls back by itself when a connection ends.
      this.#finish(true)
    }
  }

  async #connect(): Promise<Session> {
    this.#session ??= await this.#database.open()
    return this.#session
  }

  /** Returns the connection to its pool, or destroys it if `isLost`. */
  #release(isLost: boolean): void {
    this.#session?.release(isLost)
    this.#session = undefined
    this.#permit?.release()
    this.#seenAtMs = undefined
  }

  #finish(isLost = false, state: State = 'ended'): void {
    this.#state = state
    this.#release(isLost)
    this.#end()
  }
}
