import { createHash } from 'node:crypto'
import { nodeClock } from '../../engines/index.ts'
import type { Part, Session } from '../database.ts'
import { xidOf } from './xid.ts'

/**
 * How long a connection must have been gone, ms. For a moment after it has ended the server says that it commits what the
 * connection had prepared, and does nothing (`THD::free_connection` lets go of the name before the engine does).
 */
const HANDOVER_MS = 1_000

/** What waits for that, and since when. */
const goneSinceMs = new WeakMap<Part, number>()

/** A lock of the server that a connection has for as long as the part is its own. */
function lockOf(part: Part): string {
  return `'${createHash('sha256').update(xidOf(part)).digest('hex')}'`
}

export function hold(part: Part): string {
  return `get_lock(${lockOf(part)}, 0)`
}

export function letGo(part: Part): string {
  return `do release_lock(${lockOf(part)})`
}

/** False as long as another connection has the part, or has only just ended: ask again. */
export async function isHandedOver(session: Session, part: Part): Promise<boolean> {
  // No connection gets the lock again.
  if (!goneSinceMs.has(part)) {
    const [row] = await session.query<{ gone: number }>(`select is_free_lock(${lockOf(part)}) as gone`)
    if (row!.gone !== 1) return false
    goneSinceMs.set(part, nodeClock.monotonicMs())
  }
  return nodeClock.monotonicMs() - goneSinceMs.get(part)! >= HANDOVER_MS
}
