/** Below this, a step or a broker that is only slow would be asked by several processes at once. */
const WORK_LEASE_MS_MIN = 5_000
const WORK_LEASE_MS_MAX = 120_000
/** No claim and no pause between attempts is so long: what is due later is from before the clock was set back. */
const AHEAD_MS_MAX = 180_000

/** How long others leave steps and events to the process that has taken them; after that it may be dead. */
export function workLeaseMsOf(leaseMs: number): number {
  return Math.min(WORK_LEASE_MS_MAX, Math.max(WORK_LEASE_MS_MIN, 3 * leaseMs))
}

/** Whether what is due then may be claimed now. */
export function isDue(dueMs: number, nowMs: number): boolean {
  return dueMs <= nowMs || dueMs > nowMs + AHEAD_MS_MAX
}

/** The condition under which a row with the column `due_ms` may be claimed. */
export function dueSql(nowMs: string): string {
  return `(due_ms <= ${nowMs} or due_ms > ${nowMs} + ${AHEAD_MS_MAX})`
}
