import type { CoordinatorRecord, TransactionId } from '../../atomic-commit/index.ts'
import type { BranchChanges, BranchId, Session } from '../resource/resource-manager.ts'

export type CommitRecord = Extract<CoordinatorRecord, { readonly type: 'commit' }>

/** `superseded`: no decision is there, but another process holds the office and may have carried it out and forgotten it. */
export type AgentOutcome = 'committed' | 'rolled-back' | 'superseded'

/** The database in which the log lies. Its part is not prepared: the decision commits with it, or neither does (ADR 121). */
export interface LastAgent {
  readonly database: string
  /** As `Dialect.look`; and from now on `outcome` can tell whether the part is still open. */
  inspect(session: Session, branchId: BranchId): Promise<BranchChanges>
  /** Commits the part with the decision, in one step with the check that the office is held. */
  commit(session: Session, record: CommitRecord): Promise<void>
  /** Asks the log. Undefined as long as the part is open, and so may commit yet. */
  outcome(transaction: TransactionId): Promise<AgentOutcome | undefined>
}
