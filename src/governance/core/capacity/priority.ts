/** Call priorities under overload, highest first. */
export const PRIORITIES = ['high', 'normal', 'low'] as const
export type Priority = (typeof PRIORITIES)[number]

/**
 * Share of a capacity that each priority may use. `low` is rejected first, and the last tenth is reserved for `high`.
 */
export const PRIORITY_SHARES: Readonly<Record<Priority, number>> = { high: 1, normal: 0.9, low: 0.5 }

/** Concurrency up to which a call of this priority is admitted; at least 1, so that no priority starves. */
export function shareOf(capacity: number, priority: Priority): number {
  return Math.max(1, Math.floor(capacity * PRIORITY_SHARES[priority]))
}
