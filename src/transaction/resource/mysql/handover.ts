// A prepared branch belongs to its connection until that closes. A named lock shows when another connection may
// complete it.
import { createHash } from 'node:crypto'
import { nodeClock } from '../../../platform/host/index.ts'
import type { Session } from '../../../sql/internal.ts'
import type { BranchId } from '../branch-id.ts'
import { xidOf } from './xid.ts'

/**
 * Wait after the branch's connection has closed, in ms. For a moment the server acknowledges `XA COMMIT` without
 * committing, because `THD::free_connection` releases the XID before the storage engine does.
 */
const HANDOVER_MS = 1_000

/** Time at which each branch's connection was first seen closed. */
const goneSinceMs = new WeakMap<BranchId, number>()

/** Name of the server lock that a connection holds while it owns the branch. */
function lockOf(branchId: BranchId): string {
  return `'${createHash('sha256').update(xidOf(branchId)).digest('hex')}'`
}

export function acquireLockSql(branchId: BranchId): string {
  return `get_lock(${lockOf(branchId)}, 0)`
}

export function releaseLockSql(branchId: BranchId): string {
  return `release_lock(${lockOf(branchId)})`
}

/** False while another connection owns the branch, or has only just closed. */
export async function isHandedOver(session: Session, branchId: BranchId): Promise<boolean> {
  // No connection acquires the lock again, so one check is enough.
  if (!goneSinceMs.has(branchId)) {
    const [row] = await session.query<{ gone: number }>(`select is_free_lock(${lockOf(branchId)}) as gone`)
    if (Number(row!.gone) !== 1) return false
    goneSinceMs.set(branchId, nodeClock.monotonicMs())
  }
  return nodeClock.monotonicMs() - goneSinceMs.get(branchId)! >= HANDOVER_MS
}
