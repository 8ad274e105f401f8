import { parseTransactionId, type TransactionId } from '../../../atomic-commit/index.ts'
import { assert } from '../../../base/index.ts'
import type { BranchId, PreparedBranch } from '../resource-manager.ts'

/** Both names stand in statements as they are: they take no parameters for them. */
const NAMES = /^[\w/-]{1,64} [\w-]{1,60}$/

/** A row of `xa recover`. */
export interface Recovered {
  readonly gtrid_length: number
  readonly bqual_length: number
  /** Both names, one after the other. */
  readonly data: string
}

/** The name of a part in its database. */
export function xidOf({ transaction, database }: BranchId): string {
  assert(NAMES.test(`${transaction} ${database}`), `${transaction} in ${database} names a part`)
  return `'${transaction}','${database}'`
}

/** Undefined if it is not ours, or that of a database with another name. */
export function parseXid(
  { data: text, gtrid_length: length }: Recovered,
  database: string,
): Omit<PreparedBranch, 'sinceMs'> | undefined {
  const transaction = text.slice(0, length) as TransactionId
  const name = parseTransactionId(transaction)
  if (name === undefined || text.slice(length) !== database) return undefined
  return { transaction, coordinator: name.coordinator, database }
}
