import { parseTransactionId, type TransactionId } from '../../../atomic-commit/index.ts'
import { assert } from '../../../base/index.ts'
import type { BranchId, PreparedBranch } from '../resource-manager.ts'

/** Stands in statements as it is: they take no parameter for it. */
const GID = /^fenbu:[\w/-]+:[\w-]+$/

/** The name of a part in its database; two of them may lie on one server, which wants different names. */
export function gidOf({ transaction, database }: BranchId): string {
  const gid = `fenbu:${transaction}:${database}`
  assert(GID.test(gid), `${gid} names a transaction in a database`)
  return gid
}

/** Undefined if it is not ours, or that of a database with another name. */
export function parseGid(gid: string, database: string): Omit<PreparedBranch, 'sinceMs'> | undefined {
  const end = `:${database}`
  if (!GID.test(gid) || !gid.endsWith(end)) return undefined
  const transaction = gid.slice('fenbu:'.length, -end.length) as TransactionId
  const name = parseTransactionId(transaction)
  return name && { transaction, coordinator: name.coordinator, database }
}
