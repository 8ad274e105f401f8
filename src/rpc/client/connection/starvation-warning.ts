import { warnOfHook } from '../../../platform/telemetry/index.ts'
import { type ChannelConnection, methodOf } from './channel-call.ts'

/** Shortest time between two counts of the streams, in ms. Thousands of queued calls can time out at once. */
const COUNT_INTERVAL_MS = 100
/** Shortest time between two warnings, in ms. */
const REPEAT_MS = 300_000
/** Number of methods that a warning names. */
const METHODS_MAX = 3

/**
 * Warns when calls wait for the provider's `maxInFlight` while streams take at least half of it. Other calls free their
 * slots within their timeout, but a stream may keep its slot for hours.
 */
export class StarvationWarning {
  readonly #address: string
  #quietUntilMs = Number.NEGATIVE_INFINITY

  constructor(address: string) {
    this.#address = address
  }

  /** Called while calls wait for a connection that has reached its limit. */
  check(connection: ChannelConnection, nowMs: number): void {
    if (nowMs < this.#quietUntilMs) return
    const streams = connection
      .calls()
      .filter(({ streaming, uploads }) => streaming || uploads)
      .map(methodOf)
    const isStarving = 2 * streams.length >= connection.inFlight
    this.#quietUntilMs = nowMs + (isStarving ? REPEAT_MS : COUNT_INTERVAL_MS)
    if (!isStarving) return

    // The timeouts cause other warnings too, which must not use up the rate limit of this one.
    warnOfHook(this.#address, 'FenbuStreams', () => ({
      problem: `calls to ${this.#address} are waiting, because open streams take ${streams.length} of the ${connection.inFlight} slots that the provider's maxInFlight allows on one connection (${describeStreams(streams)}). Raise maxInFlight of the provider, close the streams that are no longer read, or open the streams with a client of their own.`,
    }))
  }
}

/** Returns the most frequent methods with their numbers of streams, such as `1000 of order.watch, 24 of stock.watch`. */
function describeStreams(methods: readonly string[]): string {
  const counts = new Map<string, number>()
  for (const method of methods) counts.set(method, (counts.get(method) ?? 0) + 1)

  const mostFrequent = [...counts].sort(([, a], [, b]) => b - a).slice(0, METHODS_MAX)
  return mostFrequent.map(([method, count]) => `${count} of ${method}`).join(', ')
}
