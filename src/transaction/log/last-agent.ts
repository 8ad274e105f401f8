import type { Session } from '../../platform/sql/internal.ts'
import type { CoordinatorRecord, TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { BranchId } from '../resource/branch-id.ts'
import type { BranchChanges } from '../resource/resource-manager.ts'

export type CommitRecord = Extract<CoordinatorRecord, { readonly type: 'commit' }>

/** `superseded`: there is no decision, but a new lease owner may have applied and deleted one. */
export type AgentOutcome = 'committed' | 'rolled-back' | 'superseded'

/**
 * The last agent optimisation: one database is not prepared. Its branch and the commit decision commit in one local
 * transaction. The database holds the log (ADR 121), or is the pivot of a saga (ADR 210).
 */
export interface LastAgent {
  readonly database: string
  /** True if the decision is a record of the log, which must be deleted after phase two. */
  readonly writesToLog: boolean
  /** Set by `inspect` if the branch must be prepared after all. */
  readonly hasDeclined?: boolean
  /** Like `Dialect.inspect`, whose result may be `known`. From then on, `outcome` can detect whether the branch is still open. */
  inspect(session: Session, branchId: BranchId, known?: BranchChanges): Promise<BranchChanges>
  /** Commits the branch with the decision, unless a new lease owner has fenced it. */
  commit(session: Session, record: CommitRecord): Promise<void>
  /**
   * Reads the outcome of a commit that failed. Undefined while the branch is open and may still commit. `refusal`: the
   * database's error, if it answered.
   */
  outcome(transaction: TransactionId, refusal: unknown): Promise<AgentOutcome | undefined>
  /** Turns the error of `commit` into the one that the caller sees. */
  explain?(problem: unknown): unknown
}
