import { assert } from '../../../platform/base/index.ts'
import { parseTransactionId, type TransactionId } from '../../../protocols/atomic-commit/index.ts'
import type { BranchId } from '../branch-id.ts'
import type { PreparedBranch } from '../resource-manager.ts'

/** `PREPARE TRANSACTION` takes no parameter, so the id must be safe to inline. */
const GID = /^fenbu:[\w/-]+:[\w-]+$/

/** The id of a prepared branch. It includes the database name, because ids must be unique across the server. */
export function gidOf({ transaction, database }: BranchId): string {
  const gid = `fenbu:${transaction}:${database}`
  assert(GID.test(gid), `${gid} names a transaction in a database`)
  return gid
}

/** Undefined if the id is not fenbu's, or names another database. */
export function parseGid(gid: string, database: string): Omit<PreparedBranch, 'sinceMs'> | undefined {
  const end = `:${database}`
  if (!GID.test(gid) || !gid.endsWith(end)) return undefined
  const transaction = gid.slice('fenbu:'.length, -end.length) as TransactionId
  const name = parseTransactionId(transaction)
  return name && { transaction, coordinator: name.coordinator, database }
}
