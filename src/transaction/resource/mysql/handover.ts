import { createHash } from 'node:crypto'
import { nodeClock } from '../../../engines/index.ts'
import type { BranchId, Session } from '../resource-manager.ts'
import { xidOf } from './xid.ts'

/**
 * How long a connection must have been gone, ms. For a moment after it has ended the server says that it commits what the
 * connection had prepared, and does nothing (`THD::free_connection` lets go of the name before the engine does).
 */
const HANDOVER_MS = 1_000

/** What waits for that, and since when. */
const goneSinceMs = new WeakMap<BranchId, number>()

/** A lock of the server that a connection has for as long as the part is its own. */
function lockOf(branchId: BranchId): string {
  return `'${createHash('sha256').update(xidOf(branchId)).digest('hex')}'`
}

export function acquireLockSql(branchId: BranchId): string {
  return `get_lock(${lockOf(branchId)}, 0)`
}

export function releaseLockSql(branchId: BranchId): string {
  return `do release_lock(${lockOf(branchId)})`
}

/** False as long as another connection has the part, or has only just ended: ask again. */
export async function isHandedOver(session: Session, branchId: BranchId): Promise<boolean> {
  // No connection gets the lock again.
  if (!goneSinceMs.has(branchId)) {
    const [row] = await session.query<{ gone: number }>(`select is_free_lock(${lockOf(branchId)}) as gone`)
    if (row!.gone !== 1) return false
    goneSinceMs.set(branchId, nodeClock.monotonicMs())
  }
  return nodeClock.monotonicMs() - goneSinceMs.get(branchId)! >= HANDOVER_MS
}
