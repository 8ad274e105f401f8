import type { Clock } from '../../platform/base/index.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import { HEADER } from '../messages/message-headers.ts'

/** The members of a delivery that decide its expiry. */
interface Expiring {
  readonly message: ReceivedMessage
  readonly hasOwnExpiry: boolean
  readonly receivedMs: number
}

/** Least time that a message may wait in the process if the clocks disagree about its expiry, in ms. */
const DISPUTED_WAIT_MS_MIN = 1_000
/** Time by which the ways to and from the broker can delay a message beyond its expiry, in ms. */
const ARRIVAL_MS_MAX = 100

/**
 * True if the message has expired where the broker cannot discard it: in this process, or as a copy or delayed message,
 * whose expiry is only in a header.
 */
export function isExpired(delivery: Expiring, clock: Clock): boolean {
  const { expiration } = delivery.message.properties
  const { hasOwnExpiry } = delivery
  if (expiration === undefined && !hasOwnExpiry) return false

  const overdueMs = clock.wallMs() - expiresAtMs(delivery, clock)
  if (overdueMs < 0) return false
  if (hasOwnExpiry) return true

  // The broker delivers no expired message. If it seems to have done so, this clock is ahead of the sender's, and trusting
  // it would expire every message. Only the wait in this process counts then.
  const waitedMs = clock.monotonicMs() - delivery.receivedMs
  const ttlMs = Number(expiration)
  const hasExpiredHere = ttlMs > 0 && overdueMs < waitedMs
  return hasExpiredHere || waitedMs > Math.max(ttlMs, DISPUTED_WAIT_MS_MIN)
}

/** Time until the message expires, in ms; negative afterwards. */
export function remainingMs(delivery: Expiring, clock: Clock): number {
  const leftMs = expiresAtMs(delivery, clock) - clock.wallMs()
  const waitedMs = clock.monotonicMs() - delivery.receivedMs
  const ttlMs = Number(delivery.message.properties.expiration)

  // As in `isExpired`, only the wait in this process counts if the message seems to have arrived after its expiry.
  const isDisputed = leftMs + waitedMs < -ARRIVAL_MS_MAX && ttlMs > 0
  return isDisputed ? ttlMs - waitedMs : leftMs
}

/** Wall-clock time at which the message expires; infinite if it never does. */
export function expiresAtMs({ message, hasOwnExpiry, receivedMs }: Expiring, clock: Clock): number {
  const { expiration, timestamp, headers } = message.properties
  const header = headers?.get(HEADER.EXPIRES_AT)
  if (typeof header === 'number' && (hasOwnExpiry || expiration !== undefined)) return header
  const ttlMs = Number(expiration)
  if (!Number.isFinite(ttlMs)) return Number.POSITIVE_INFINITY

  // Other clients send only a TTL. It began at their timestamp (whole seconds), unless the delivery contradicts that.
  const arrivedMs = clock.wallMs() - (clock.monotonicMs() - receivedMs)
  const sentMs = timestamp === undefined ? arrivedMs : Math.min(arrivedMs, (timestamp + 1) * 1_000)
  return (sentMs + ttlMs > arrivedMs ? sentMs : arrivedMs) + ttlMs
}
