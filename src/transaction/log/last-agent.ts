import type { CoordinatorRecord, TransactionId } from '../../atomic-commit/index.ts'
import type { BranchId } from '../resource/branch-id.ts'
import type { BranchChanges } from '../resource/resource-manager.ts'
import type { Session } from '../resource/session.ts'

export type CommitRecord = Extract<CoordinatorRecord, { readonly type: 'commit' }>

/** `superseded`: there is no decision, but a new lease owner may have applied and deleted one. */
export type AgentOutcome = 'committed' | 'rolled-back' | 'superseded'

/**
 * The last agent optimisation: the database that holds the log is not prepared. Its branch and the commit decision
 * commit in one local transaction (ADR 121).
 */
export interface LastAgent {
  readonly database: string
  /** Like `Dialect.inspect`. From then on, `outcome` can detect whether the branch is still open. */
  inspect(session: Session, branchId: BranchId): Promise<BranchChanges>
  /** Commits the branch with the decision, atomically with the epoch check. */
  commit(session: Session, record: CommitRecord): Promise<void>
  /** Reads the outcome from the log. Undefined while the branch is open and may still commit. */
  outcome(transaction: TransactionId): Promise<AgentOutcome | undefined>
}
