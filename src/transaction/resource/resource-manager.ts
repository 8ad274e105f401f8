import type { ClientObserver, Method } from '../../sql/clients/internal.ts'
import type { AbandonedCommits, Session, SessionDialect, TableDatabase } from '../../sql/internal.ts'
import type { BranchId } from './branch-id.ts'
import type { CommitMarkers, RowInsert } from './commit-markers.ts'

/** A participant in two-phase commit, the resource manager of XA: a database, or the saga steps of a transaction. */
export interface ResourceManager extends TableDatabase {
  readonly dialect: Dialect
  /** The method by which the application takes a connection of this database, if its calls can be observed. */
  readonly checkout?: Method | undefined
  /** Sees the application's statements that bypass a branch. */
  readonly observer?: ClientObserver | undefined
  /** Undefined for saga steps, whose state is in the saga log. */
  readonly markers?: CommitMarkers
  /** Undefined without a database server. */
  readonly abandoned?: AbandonedCommits | undefined
}

/** A prepared branch, as `Dialect.recover` lists it. */
export interface PreparedBranch extends BranchId {
  /** Id of the coordinator that began the transaction. */
  readonly coordinator: string
  /** Time of the prepare by the database's clock, in ms since 1970. Undefined if the database does not record it. */
  readonly sinceMs: number | undefined
  /** True if it is listed only because its transaction was named: it may belong to another deployment. */
  readonly isUnproved?: boolean
}

/** The locks of a prepared branch. */
export interface HeldLocks {
  /** The role that may commit or roll back the branch, besides superusers. */
  readonly owner: string
  readonly tables: readonly string[]
}

export interface BranchLimits {
  /** Longest lock wait of each statement. */
  readonly lockTimeoutMs: number
  /** Time limit of the application's function, and so of each statement. */
  readonly timeoutMs: number
  /** One of `ISOLATION_LEVELS`, instead of the default of the pool. SQLite is always serializable. */
  readonly isolation?: string
}

/** Result of `Dialect.inspect`. A dialect adds what `hasCommitted` needs to identify the local transaction. */
export interface BranchChanges {
  /** The branch wrote or locked a row. */
  readonly hasChanged: boolean
  /** The role with which fenbu's statements in the branch run. */
  readonly role?: string
  /** Changes at least whenever the server is restarted or replaced. */
  readonly server?: string
}

/**
 * The XA operations in the SQL of one database product. Failures are the driver's errors. An operation whose result shows that
 * something has not committed (`complete`, `hasCommitted`, `recover`) fails unless the server is a writable primary.
 */
export interface Dialect extends SessionDialect {
  /** The reason why the server cannot prepare transactions, or undefined if it can. */
  whyCannotPrepare(session: Session): Promise<string | undefined>
  /** An id that distinguishes the database from others, also after a move. Undefined until `createIdentity` has run. */
  identity(session: Session): Promise<string | undefined>
  /** Durably stores an identity unless there is one. Absent if the server provides identities. */
  createIdentity?(session: Session, createsTable?: boolean): Promise<void>
  /**
   * Starts the branch (`XA START`). Returns undefined if there is nothing to await. `mayDefer`: the first statement
   * is one of fenbu's, so it can carry the start.
   */
  begin(
    session: Session,
    branchId: BranchId,
    limits: BranchLimits,
    mayDefer?: boolean,
  ): Promise<unknown> | undefined
  /** SQL columns `role` and `server`, as in `BranchChanges`, for a branch that has just begun. */
  readonly roleAndServerSql?: string
  /** Calls `send` through the guard, with the role that the branch began with. Present if a transaction can have a role of its own. */
  withOwnRole?<Result>(session: Session, send: () => Promise<Result>): Promise<Result>
  /** Before a rollback: fails with `TX_ENDED_WITHIN` if the branch was ended past the guard, and may have committed. */
  checkNotEnded?(session: Session, branchId: BranchId): Promise<void>
  /**
   * Reports whether the branch has changes. Fails if it can no longer commit, or is not the transaction that was begun.
   */
  inspect(session: Session, branchId: BranchId): Promise<BranchChanges>
  /**
   * `inspect` as the RETURNING clause of an insert. `changesOf` returns undefined where `inspect` would fail.
   * A dialect with this member or the next must repeat the checks of `inspect` in its one-phase commits.
   */
  readonly inspection?: { readonly sql: string; changesOf(row: unknown): BranchChanges | undefined }
  /** The result of `inspect`, if a deferred `begin` has obtained it. Only for `commitOnePhase`. */
  changesAtStart?(session: Session): BranchChanges | undefined
  /**
   * `inspect` and `prepare` in one round trip. False if the branch is read-only, or if the application has ended it
   * or may have switched its role; `inspect` then tells which.
   */
  prepareIfChanged?(session: Session, branchId: BranchId, marker?: RowInsert): Promise<boolean>
  /**
   * Phase one (`XA PREPARE`). Once it resolves, the branch survives a crash of the database or of this process. Call it
   * directly after `inspect`, with its result.
   */
  prepare(session: Session, branchId: BranchId, marker?: RowInsert, changes?: BranchChanges): Promise<void>
  /** Whether a prepared branch is detached from its connection, so that the connection can be reused. */
  readonly detachesPrepared: boolean
  /** The commit of a branch without changes can deliver a NOTIFY, and the server does not tell whether one is pending. */
  readonly notifiesAtCommit?: true
  /** Phase two (`XA COMMIT` or `XA ROLLBACK`). False if the prepared branch no longer exists. */
  complete(session: Session, branchId: BranchId, decision: 'commit' | 'rollback'): Promise<boolean>
  /** Resolves when the log may drop the decision that `complete` applied. Absent if `complete` is durable by itself. */
  syncDecision?(decision: 'commit' | 'rollback'): Promise<void>
  /** Commits without preparing (`XA COMMIT … ONE PHASE`). */
  commitOnePhase(session: Session, branchId: BranchId): Promise<void>
  /** Runs the insert, and commits durably, in one round trip. `changes`: the result of `inspect`. */
  commitAfter?(session: Session, branchId: BranchId, insert: RowInsert, changes: BranchChanges): Promise<void>
  /** Called on another connection if the reply to `commitOnePhase` was lost. Undefined while the outcome is unknown. */
  hasCommitted(session: Session, inspect: BranchChanges): Promise<boolean | undefined>
  /** Whether `rollBack` queues behind the application's statements. Closing the connection then rolls back sooner. */
  readonly queuesStatements: boolean
  rollBack(session: Session, branchId: BranchId): Promise<void>
  /**
   * Lists this database's prepared branches (`XA RECOVER`), and that of the transaction `named` anywhere on the server.
   */
  recover(session: Session, database: string, named?: string): Promise<readonly PreparedBranch[]>
  /** Whether a prepared branch provably belongs to this deployment; undefined where no other one can have branches. */
  isOwn?(session: Session, branchId: BranchId): Promise<boolean>
  /** Undefined if the branch has ended, or the database does not report locks. */
  heldLocks(session: Session, branchId: BranchId): Promise<HeldLocks | undefined>
}
