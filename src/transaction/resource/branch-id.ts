import type { TransactionId } from '../../protocols/atomic-commit/index.ts'

/** Identifies a branch by its transaction and the name of its database, like an XID. */
export interface BranchId {
  readonly transaction: TransactionId
  readonly database: string
  /** True if an operator gave its id: it is then ended without proof that it belongs to this deployment. */
  readonly isNamed?: boolean
}
