import type { TransactionId, Vote } from '../../atomic-commit/index.ts'
import { isFenbuError } from '../../base/index.ts'
import { txError } from '../errors.ts'
import type { LastAgent } from '../log/last-agent.ts'
import { callerOf } from '../remote/protocol.ts'
import type { CommitMarkers } from './commit-markers.ts'
import type {
  BranchChanges,
  BranchId,
  BranchLimits,
  Dialect,
  ResourceManager,
  Session,
} from './resource-manager.ts'

/** The application's own function, which works on the connections of a transaction. */
export interface Work {
  readonly hasReturned: boolean
}

/**
 * `working`: what was done is lost with the connection. `committing`: the only branch, told to commit. `prepared`: the
 * server may have promised to do either, whatever becomes of this process. `left`: to somebody else, who finds out how it
 * ends. `forgotten`: it was to commit, and the database has neither its promise nor its receipt.
 */
type State = 'working' | 'committing' | 'prepared' | 'left' | 'forgotten' | 'over'

/** The part of a transaction in one database. Its methods run in turn; each may be called again. */
export class Branch {
  readonly database: string
  readonly ended: Promise<void>
  /** Why it could not commit, or not be told to. */
  problem: unknown
  /** Its promise was gone when it was last told how the transaction ended. */
  wasMissing = false
  /** What the application works with. */
  handle: unknown
  readonly #database: ResourceManager
  readonly #dialect: Dialect
  readonly #markers: CommitMarkers | undefined
  readonly #id: BranchId
  readonly #work: Work | undefined
  #end: () => void = () => {}
  #state: State
  /** The coordinator has spoken: the connection is no longer that of the application. */
  #isRevoked = false
  #session: Session | undefined
  #changes: BranchChanges | undefined
  #last: Promise<unknown> | undefined
  /** Calls that have not ended. */
  #pendingCalls = 0

  private constructor(
    database: ResourceManager,
    branchId: BranchId,
    begun?: { readonly session: Session; readonly work: Work },
  ) {
    this.database = database.name
    this.#database = database
    this.#dialect = database.dialect
    // The part of a caller has a row of its own to show, and no office here that would merge its receipt.
    this.#markers = callerOf(branchId.transaction) ? undefined : database.markers
    this.#id = branchId
    this.#session = begun?.session
    this.#work = begun?.work
    this.#state = begun ? 'working' : 'prepared'
    this.ended = new Promise((resolve) => {
      this.#end = resolve
    })
  }

  static async begin(
    database: ResourceManager,
    transaction: TransactionId,
    work: Work,
    limits: BranchLimits,
  ): Promise<Branch> {
    const session = await database.open()
    const branch = new Branch(database, { transaction, database: database.name }, { session, work })
    try {
      // Here and below nothing is awaited that is there: each promise costs the hooks that follow a transaction (ADR 134).
      const lent = session.lend(() => branch.#revocation())
      branch.handle = lent instanceof Promise ? await lent : lent
      const begun = database.dialect.begin(session, branch.#id, limits)
      if (begun) await begun
      return branch
    } catch (error) {
      session.release(true)
      throw error
    }
  }

  /** One that an earlier coordinator has left, if it is still there. */
  static recovered(database: ResourceManager, transaction: TransactionId, isNamed = false): Branch {
    return new Branch(database, { transaction, database: database.name, isNamed })
  }

  /** It was told how the transaction ended, and did not take it. */
  get isStuck(): boolean {
    return this.#state === 'prepared' && this.problem !== undefined
  }

  get isHeuristic(): boolean {
    return this.#state === 'forgotten'
  }

  /** A statement of ours beside those of the application. */
  query<Row>(text: string, values: readonly unknown[]): Promise<readonly Row[]> {
    const error = this.#revocation()
    if (error) return Promise.reject(error)
    const session = this.#session!
    const send = () => session.query<Row>(text, values)
    return session.guard ? session.guard.send(undefined, send) : send()
  }

  /** Undefined if it was asked before; `forgotten` if nobody knows what became of it, so that it must be rolled back. */
  prepare(): Promise<Vote | 'forgotten' | undefined> {
    return this.#serialized(async () => {
      if (this.#state !== 'working') return undefined
      const session = this.#session!
      try {
        if (session.guard) await session.guard.finish()
        const marker = this.#markers?.rowFor(this.#id)
        this.#state = 'prepared'
        if (await this.#dialect.prepareIfChanged?.(session, this.#id, marker)) return 'yes'
        this.#state = 'working'
        if (!(await this.#dialect.inspect(session, this.#id)).hasChanged) {
          await this.#dialect.commitOnePhase(session, this.#id)
          this.#finish()
          return 'read-only'
        }
        this.#state = 'prepared'
        await this.#dialect.prepare(session, this.#id, marker)
        return 'yes'
      } catch (error) {
        this.problem = error
        const isPrepared = this.#state === 'prepared' && !this.#dialect.isRefusal(error)
        if (isPrepared) this.#release(true)
        else await this.#rollBack()
        return isPrepared ? 'forgotten' : 'no'
      }
    })
  }

  /** The last agent promises nothing: its `yes` leaves the part open for `commitLast`. Undefined if it was asked before. */
  voteAsLastAgent(agent: LastAgent): Promise<Vote | undefined> {
    return this.#serialized(async () => {
      if (this.#changes !== undefined || this.#state !== 'working') return undefined
      try {
        await this.#session!.guard?.finish()
        this.#changes = await agent.inspect(this.#session!, this.#id)
        if (this.#changes.hasChanged) return 'yes'
        await this.#dialect.commitOnePhase(this.#session!, this.#id)
        this.#finish()
        return 'read-only'
      } catch (error) {
        this.problem = error
        await this.#rollBack()
        return 'no'
      }
    })
  }

  /** Ends the part of the last agent. False if the database has refused, undefined if it has not answered. */
  commitAsLastAgent(commit: (session: Session) => Promise<void>): Promise<boolean | undefined> {
    return this.#serialized(async () => {
      if (this.#state !== 'working') return false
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

  /** The only branch needs no promise. Undefined as long as it is not known whether it has committed: ask again. */
  commitOnePhase(): Promise<boolean | undefined> {
    return this.#serialized(async () => {
      if (this.#state === 'committing') return this.#queryCommitStatus()
      if (this.#state !== 'working') return undefined
      const session = this.#session!
      try {
        if (session.guard) await session.guard.finish()
        this.#changes = await this.#dialect.inspect(session, this.#id)
        this.#state = 'committing'
        await this.#dialect.commitOnePhase(session, this.#id)
        this.#finish()
        return true
      } catch (error) {
        this.problem = error
        if (this.#state === 'committing' && !this.#dialect.isRefusal(error)) {
          this.#release(true)
          return this.#queryCommitStatus()
        }
        await this.#rollBack()
        return false
      }
    })
  }

  /** The decision. False if the database did not take it, or has forgotten the part: tell it again. */
  commit(): Promise<boolean> {
    return this.#serialized(() => this.#applyDecision('commit'))
  }

  /** The decision, or the end of work that nobody wants to commit. False if it is left to who recovers. */
  abort(): Promise<boolean> {
    return this.#serialized(async () => {
      if (this.#state === 'prepared') return this.#applyDecision('rollback')
      if (this.#state === 'working') await this.#rollBackWork()
      return true
    })
  }

  /** This process decides nothing any more; what is prepared is left to who does. */
  async detach(): Promise<void> {
    await this.#serialized(async () => {
      if (this.#state === 'working') await this.#rollBackWork()
      else if (this.#state === 'prepared') this.#finish(!this.#dialect.detachesPrepared, 'left')
      else if (this.#state === 'committing') this.#finish()
    })
  }

  #revocation(): Error | undefined {
    if (!this.#isRevoked) return undefined
    return txError('TX_OVER', `${this.database} was used after the end of ${this.#id.transaction}`)
  }

  #serialized<Result>(action: () => Promise<Result>): Promise<Result> {
    this.#isRevoked = true
    const done = this.#pendingCalls++ === 0 ? action() : this.#last!.then(action)
    const ended = (): void => void this.#pendingCalls--
    this.#last = done.then(ended, ended)
    return done
  }

  async #queryCommitStatus(): Promise<boolean | undefined> {
    const changes = this.#changes!
    // Where nothing was written there is nothing that could be lost.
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
    if (this.#state === 'left') return false
    try {
      if (this.#state !== 'over') {
        const wasThere = await this.#dialect.complete(
          this.#session ?? (await this.#connect()),
          this.#id,
          decision,
        )
        this.wasMissing = !wasThere
        if (this.wasMissing && decision === 'commit' && !(await this.#hasCommitMarker())) {
          this.#finish(false, 'forgotten')
          return false
        }
      }
      this.#finish()
      // Others see it already. The decision must not be forgotten before.
      if (this.#dialect.syncDecision) await this.#dialect.syncDecision(decision)
      return true
    } catch (error) {
      this.problem = error
      const mayHoldIt = this.#work !== undefined && !this.#dialect.detachesPrepared
      this.#release(!this.#dialect.isRefusal(error) || mayHoldIt)
      return false
    }
  }

  /** By an attempt whose answer was lost, by another holder of the office, or by hand. */
  async #hasCommitMarker(): Promise<boolean> {
    const markers = this.#markers
    return markers === undefined || markers.has(this.#session!, this.#id)
  }

  /** Rolls back a branch that was never asked to commit, and notes if the application has ended it before. */
  async #rollBackWork(): Promise<void> {
    if (this.#dialect.checkNotEnded && this.#work?.hasReturned)
      await this.#dialect.checkNotEnded(this.#session!, this.#id).catch((error) => {
        // Other errors mean that the transaction is still open, or that the server rolls it back.
        if (isFenbuError(error, 'TX_ENDED_WITHIN')) this.problem = error
      })
    await this.#rollBack()
  }

  /** Never waits for the function of the application: that may be waiting for somebody who needs this connection. */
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

  #release(isLost: boolean): void {
    this.#session?.release(isLost)
    this.#session = undefined
  }

  #finish(isLost = false, state: State = 'over'): void {
    this.#state = state
    this.#release(isLost)
    this.#end()
  }
}
