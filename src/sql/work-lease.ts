// Work leases: a process that picks up a saga or an outbox event moves its `due_ms` ahead, and other processes skip it
// until then.

/** With a shorter lease, several processes would call a step or a broker that is merely slow. */
const WORK_LEASE_MS_MIN = 5_000
const WORK_LEASE_MS_MAX = 120_000
/** Longer than any work lease or retry delay: a later due time was written before the clock was set back. */
export const AHEAD_MS_MAX = 180_000

/** Duration of a work lease, in ms. After it, the owner is presumed dead. */
export function workLeaseMsOf(leaseMs: number): number {
  return Math.min(WORK_LEASE_MS_MAX, Math.max(WORK_LEASE_MS_MIN, 3 * leaseMs))
}

/** Whether work with this due time may be leased now. */
export function isDue(dueMs: number, nowMs: number): boolean {
  return dueMs <= nowMs || dueMs > nowMs + AHEAD_MS_MAX
}

/** SQL condition under which a row with the column `due_ms` may be leased, and has been due for `ageMs`. */
export function dueSql(nowMs: string, ageMs = 0): string {
  return `(${dueRangesSql(nowMs, ageMs).join(' or ')})`
}

/** The two ranges of `dueSql`. An ordered index scan for both at once would also read the rows between them. */
export function dueRangesSql(nowMs: string, ageMs = 0): readonly string[] {
  const latestMs = ageMs === 0 ? nowMs : `${nowMs} - ${ageMs}`
  return [`due_ms <= ${latestMs}`, `due_ms > ${nowMs} + ${AHEAD_MS_MAX}`]
}
