import { backoffMs, describeError, isFenbuError, sleep, type Timers } from '../../platform/base/index.ts'
import { isUnavailable, queueLimitOf } from '../connection/refusals.ts'
import type { Delivery } from '../consuming/delivery.ts'
import { HeldDeliveries } from '../consuming/held-deliveries.ts'
import { HEADER, withHeaders, withShortError } from '../messages/message-headers.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { Failure, MessageCopy, RetryPolicy } from './retry-policy.ts'

/** The place that a failed message was copied to. */
export type Disposition = 'retried' | 'dead'

const PUBLISH_TIMEOUT_MS = 30_000
const BACKOFF_MS_MIN = 1_000
const BACKOFF_MS_MAX = 30_000
/** Failures that concern the broker as a whole: the dead-letter queue would fare no better than the retry queue. */
const TRANSIENT_CODES = ['MQ_UNCONFIRMED', 'MQ_TOO_MUCH_WAITING', 'MQ_CLOSED']

/**
 * Publishes the copies of one consumer's failed messages. A retry that is refused for good becomes a dead letter. If that
 * is refused too, the message is held unacknowledged and the publish is repeated: a requeue would run the handler again
 * without counting the attempt, and would use up the delivery limit of a quorum queue.
 */
export class FailedMessages {
  readonly held: HeldDeliveries
  readonly #policy: RetryPolicy
  readonly #publisher: Publisher
  readonly #timers: Timers
  readonly #warn: (problem: string) => void

  constructor(policy: RetryPolicy, publisher: Publisher, timers: Timers, warn: (problem: string) => void) {
    this.held = new HeldDeliveries('failed message(s) cannot be retried or dead-lettered', publisher, warn)
    this.#policy = policy
    this.#publisher = publisher
    this.#timers = timers
    this.#warn = warn
  }

  /**
   * Resolves when a copy is confirmed, or with undefined when the delivery's channel closes first. Calls `onHeld` once if
   * the first publish fails, or if the broker blocks publishers.
   */
  dispose(delivery: Delivery, failure: Failure, onHeld: () => void): Promise<Disposition | undefined> {
    return this.held.holdIfBlocked(delivery, this.#publishWithBackoff(delivery, failure, onHeld), onHeld)
  }

  /** Moves a message to the tail of its queue. Rejects as `Publisher.send` does. */
  async requeue(delivery: Delivery): Promise<void> {
    await this.#publish(delivery, this.#policy.requeued(delivery))
    delivery.ack()
  }

  async #publishWithBackoff(
    delivery: Delivery,
    failure: Failure,
    onHeld: () => void,
  ): Promise<Disposition | undefined> {
    for (let failures = 0; delivery.canSettle; failures++) {
      try {
        return await this.#publishFailure(delivery, failure)
      } catch (error) {
        if (!delivery.canSettle) break
        this.held.hold(delivery, error, onHeld)
        const delayMs = backoffMs(BACKOFF_MS_MIN, BACKOFF_MS_MAX, failures)
        await sleep(this.#timers, delayMs, delivery.channelClosed).catch(() => undefined)
      }
    }
    return undefined
  }

  async #publishFailure(delivery: Delivery, failure: Failure): Promise<Disposition> {
    // The rest of the send buffer is for replies and for the application, whose messages have no original.
    const { blockedError, isHalfFull } = this.#publisher
    if (blockedError && isHalfFull) throw this.held.reasonOf(delivery) ?? blockedError

    const retry = failure.copy ?? this.#policy.retry(delivery, failure)
    let refusal: unknown
    try {
      if (retry) return await this.#publishWithError(delivery, retry).then(() => 'retried' as const)
    } catch (error) {
      if (!delivery.canSettle || isTransient(error)) throw error
      refusal = error
    }
    try {
      await this.#publishWithError(delivery, this.#policy.deadLetter(delivery, failure.error))
    } catch (error) {
      if (!isFenbuError(error, 'MQ_BODY_INVALID')) throw error
      await this.#publish(delivery, this.#policy.bareDeadLetter(delivery))
    }
    if (refusal)
      this.#warn(`a message was dead-lettered because its retry was refused: ${describeError(refusal)}`)
    return 'dead'
  }

  /** Shortens the error text of a copy whose headers exceed a frame, so that the text does not cost the message its retries. */
  async #publishWithError(delivery: Delivery, copy: MessageCopy): Promise<void> {
    try {
      await this.#publish(delivery, copy)
    } catch (error) {
      const properties = isFenbuError(error, 'MQ_BODY_INVALID') && withShortError(copy.properties)
      if (!properties) throw error
      await this.#publish(delivery, { ...copy, properties })
    }
  }

  async #publish(delivery: Delivery, copy: MessageCopy): Promise<void> {
    const last = this.held.reasonOf(delivery)
    const mayBeDuplicate =
      isFenbuError(last) && (last.code === 'MQ_UNCONFIRMED' || last.outcome === 'unknown')
    const message = {
      destination: copy.destination,
      properties: mayBeDuplicate ? withHeaders(copy.properties, [[HEADER.RESENT, true]]) : copy.properties,
      body: delivery.message.body,
      timeoutMs: PUBLISH_TIMEOUT_MS,
      outlastsBlocking: true,
      signal: delivery.channelClosed,
    }
    try {
      await this.#publisher.send(message)
    } catch (error) {
      if (!isFenbuError(error, 'MQ_NO_ROUTE')) throw error
      // The target queue was deleted; the next publish declares it again.
      await this.#publisher.send(message)
    }
  }
}

/** True if the same publish can succeed later, so that the message must keep its remaining attempts. */
function isTransient(error: unknown): boolean {
  if (isUnavailable(error) || queueLimitOf(error) !== undefined) return true
  return TRANSIENT_CODES.some((code) => isFenbuError(error, code))
}
