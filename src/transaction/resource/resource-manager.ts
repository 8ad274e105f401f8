import type { TransactionId } from '../../atomic-commit/index.ts'
import type { CommitMarkers, MarkerInsert } from './commit-markers.ts'
import type { StatementGuard } from './proxy/statement-guard.ts'
import type { TableSql } from './tables.ts'

/** Why the application may not work on a connection any more; undefined as long as it may. */
export type Revocation = () => Error | undefined

/** A connection that belongs to one transaction until it is released. */
export interface Session {
  readonly handle: unknown
  /** Checks and orders the statements of the application; undefined for saga steps, which have none. */
  readonly guard?: StatementGuard
  /** What the application works with, or a promise of it. Once it is revoked, nothing of it reaches the database. */
  lend(revocation: Revocation): unknown
  query<Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]>
  /** `isLost`: it is of no use any more. */
  release(isLost: boolean): void
}

/** A database that can take part. */
export interface ResourceManager {
  readonly name: string
  readonly dialect: Dialect
  /** Its path, if it is a file that a transaction has for itself. */
  readonly file?: string
  /** Undefined for the steps, whose promises are kept by the log itself. */
  readonly markers?: CommitMarkers
  open(): Promise<Session>
}

/** The part of a transaction in the database of that name. */
export interface BranchId {
  readonly transaction: TransactionId
  readonly database: string
  /** True if an operator gave its id: it is then ended without proof that it belongs to this deployment. */
  readonly isNamed?: boolean
}

/** A part that a database has promised to end either way. */
export interface PreparedBranch extends BranchId {
  /** Who began the transaction. */
  readonly coordinator: string
  /** By the clock of the database, milliseconds since 1970; undefined if it does not know. */
  readonly sinceMs: number | undefined
  /** True if it is listed only because its transaction was named: it may belong to another deployment. */
  readonly isUnproved?: boolean
}

/** What a prepared transaction keeps from others. */
export interface HeldLocks {
  /** Who alone may end it, beside superusers. */
  readonly owner: string
  readonly tables: readonly string[]
}

export interface BranchLimits {
  /** For each statement. */
  readonly lockTimeoutMs: number
  /** How long the application may work; no statement need take longer. */
  readonly timeoutMs: number
}

/** What a part has done, as its database will know it later. */
export interface BranchChanges {
  /** Something was written, or a row locked. */
  readonly hasChanged: boolean
}

/** How the databases of one make are told to take part. What fails has the error of the driver. */
export interface Dialect {
  /** How events and handled messages are kept in it; undefined for the steps, which are no database. */
  readonly tables: TableSql | undefined
  /** What must be done before the server can take part with others; undefined if it can. */
  whyCannotPrepare(session: Session): Promise<string | undefined>
  /** Tells it from other databases, wherever it is moved. Undefined if it needs a `mark`, and has none. */
  identity(session: Session): Promise<string | undefined>
  /** Gives it an identity that no crash takes back, unless it has one; undefined if each has one by itself. */
  createIdentity?(session: Session): Promise<void>
  /** Undefined if there is nothing to wait for. */
  begin(session: Session, branchId: BranchId, limits: BranchLimits): Promise<unknown> | undefined
  /** A condition that is false once the application has ended the part; undefined where no statement is taken after that. */
  readonly isBegunSql?: string
  /** The statement that ends a local transaction, if a plain `rollback` does not. */
  readonly rollbackSql?: string
  /** Before a rollback: fails with `TX_ENDED_WITHIN` if the branch was ended past the guard, and may have committed. */
  checkNotEnded?(session: Session, branchId: BranchId): Promise<void>
  /** Fails if the transaction cannot commit any more, or is not the one that was begun. */
  inspect(session: Session, branchId: BranchId): Promise<BranchChanges>
  /**
   * `look` and `prepare` with one question, where that can be; false if there is nothing to promise or the transaction is
   * another one, which `look` then tells.
   */
  prepareIfChanged?(session: Session, branchId: BranchId, marker?: MarkerInsert): Promise<boolean>
  /** When it resolves the database has promised to end the part as it is told, whatever becomes of it or of us. */
  prepare(session: Session, branchId: BranchId, marker?: MarkerInsert): Promise<void>
  /** Whether a connection can be given back with what it has prepared, and others can end that. */
  readonly detachesPrepared: boolean
  /** Tells what is prepared how it ended. False if there is no such promise any more. */
  complete(session: Session, branchId: BranchId, decision: 'commit' | 'rollback'): Promise<boolean>
  /** Resolves when the decision that `end` was told may be forgotten, whatever crashes; undefined if `end` waits for that. */
  syncDecision?(decision: 'commit' | 'rollback'): Promise<void>
  /** Commits the only part of a transaction. */
  commitOnePhase(session: Session, branchId: BranchId): Promise<void>
  /** Asked on another connection when the answer to `commit` was lost; undefined if that is not known, or not yet. */
  hasCommitted(session: Session, inspect: BranchChanges): Promise<boolean | undefined>
  /** Whether `rollBack` waits behind statements of the application; closing the connection then does the same at once. */
  readonly queuesStatements: boolean
  rollBack(session: Session, branchId: BranchId): Promise<void>
  /** The prepared branches of this database under this name, and that of the transaction `named` wherever the server has it. */
  recover(session: Session, database: string, named?: string): Promise<readonly PreparedBranch[]>
  /** Whether a prepared branch provably belongs to this deployment; undefined where no other one can have branches. */
  isOwn?(session: Session, branchId: BranchId): Promise<boolean>
  /** Undefined if it has ended, or the database does not tell. */
  heldLocks(session: Session, branchId: BranchId): Promise<HeldLocks | undefined>
  /** Whether the server has answered that a statement failed: then it surely did nothing. */
  isRefusal(error: unknown): boolean
}
