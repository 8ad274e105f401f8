import { assert } from '../../../platform/base/index.ts'
import { parseTransactionId, type TransactionId } from '../../../protocols/atomic-commit/index.ts'
import type { BranchId } from '../branch-id.ts'
import type { PreparedBranch } from '../resource-manager.ts'

/** XA statements take no parameters, so both names must be safe to inline. */
const NAMES = /^[\w/-]{1,64} [\w-]{1,60}$/

/** A row of `xa recover`. */
export interface Recovered {
  readonly gtrid_length: number
  readonly bqual_length: number
  /** `gtrid` followed by `bqual`. */
  readonly data: string
}

/** The XID of a branch, as SQL: the transaction id is the `gtrid`, and the database name the `bqual`. */
export function xidOf({ transaction, database }: BranchId): string {
  assert(NAMES.test(`${transaction} ${database}`), `${transaction} in ${database} names a branch`)
  return `'${transaction}','${database}'`
}

/** Undefined if the XID is not fenbu's, or names another database. */
export function parseXid(
  { data: text, gtrid_length: length }: Recovered,
  database: string,
): Omit<PreparedBranch, 'sinceMs'> | undefined {
  const transaction = text.slice(0, length) as TransactionId
  const name = parseTransactionId(transaction)
  if (name === undefined || text.slice(length) !== database) return undefined
  return { transaction, coordinator: name.coordinator, database }
}
