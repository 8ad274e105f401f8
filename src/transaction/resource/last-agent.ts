import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { Session } from '../../sql/internal.ts'
import type { BranchId } from './branch-id.ts'
import type { BranchChanges } from './resource-manager.ts'

export type AgentOutcome = 'committed' | 'rolled-back'

/**
 * The last agent optimisation: one database, the pivot of a saga, is not prepared. Its local commit is the commit decision,
 * which is not written to the log (ADR 210).
 */
export interface LastAgent {
  readonly database: string
  /** Set by `inspect` if the branch must be prepared after all. */
  readonly hasDeclined: boolean
  /** Like `Dialect.inspect`, whose result may be `known`. */
  inspect(session: Session, branchId: BranchId, known?: BranchChanges): Promise<BranchChanges>
  /** Commits the branch with the decision, unless recovery has fenced it. */
  commit(session: Session, transaction: TransactionId): Promise<void>
  /** Determines the outcome of a commit that failed. `refusal`: the database's error, if it answered. */
  outcome(transaction: TransactionId, refusal: unknown): Promise<AgentOutcome>
  /** Turns the error of `commit` into the one that the caller sees. */
  explain(problem: unknown): unknown
}
