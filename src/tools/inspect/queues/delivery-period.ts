// Decides from the broker's totals whether the consumers of a queue keep failing.
import type { FailedDeliveries } from '../types.ts'
import type { DeliveryCounts, QueueGroup } from './queue-list.ts'

/** The period in which the deliveries of a queue are being counted. */
export interface DeliveryPeriod {
  readonly startMs: number
  readonly atStart: DeliveryCounts
  /** The counts of the previous period, if most of its deliveries failed. */
  readonly failing: FailedDeliveries | undefined
  /** True if the previous period was observed from its start, and enough of its deliveries succeeded. */
  readonly isPassing: boolean
}

/** A period ends when it has this length and this many deliveries. RabbitMQ updates each total separately, every 5 s. */
const PERIOD_MS_MIN = 20_000
const DELIVERIES_MIN = 5
/** Above a half, which is the share if every message succeeds at its first retry. */
const FAILED_SHARE_MIN = 2 / 3

/** Returns the period after a poll. The first poll judges all deliveries since the broker started. */
export function nextPeriod(
  period: DeliveryPeriod | undefined,
  { row, totals }: QueueGroup,
  atMs: number,
): DeliveryPeriod {
  const next = { startMs: atMs, atStart: totals, failing: undefined, isPassing: false }
  if (!row.retrying) return next

  const failed = totals.failed - (period?.atStart.failed ?? 0)
  const acknowledged = totals.acknowledged - (period?.atStart.acknowledged ?? 0)
  const elapsedMs = atMs - (period?.startMs ?? atMs)
  // The broker has restarted, a queue was deleted, or the wall clock has stepped back.
  if (failed < 0 || acknowledged < 0 || elapsedMs < 0) return next

  if (acknowledged < DELIVERIES_MIN || (period && elapsedMs < PERIOD_MS_MIN)) return period ?? next
  if (failed <= acknowledged * FAILED_SHARE_MIN) return { ...next, isPassing: period !== undefined }
  return { ...next, failing: { errors: Math.min(failed, acknowledged), deliveries: acknowledged } }
}

/**
 * True if consumers may be failing although the broker's totals do not show it. Retries may wait without enough deliveries for a
 * verdict, or on a RabbitMQ without statistics. An ordered queue retries within its consumer, which looks like a slow handler.
 */
export function isUndecided({ row }: QueueGroup, period: DeliveryPeriod): boolean {
  if (period.failing) return false
  return row.retrying > 0 ? !period.isPassing : row.partitions > 0 && row.unacked > 0
}
