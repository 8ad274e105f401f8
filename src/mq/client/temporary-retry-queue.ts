import type { FieldValue } from '../core/index.ts'
import type { Destination } from './outgoing-message.ts'
import { durableQueue } from './topology.ts'

/** Shortest time by which the queue outlives a message, in ms. A second of it may have passed since the declaration. */
const GRACE_MS_MIN = 5_000

/**
 * The retry queue of a subscription with `expiresMs`. The broker deletes it when it has not been declared for the delay plus
 * that time, and the publisher declares it again with each retry.
 *
 * It is a classic queue, because a declaration does not renew a quorum queue of RabbitMQ. A replicated subscription therefore
 * keeps the permanent retry queues.
 */
export function temporaryRetryQueue(queue: string, delayMs: number, expiresMs: number): Destination {
  const name = temporaryRetryQueueName(queue, delayMs)
  const args = new Map<string, FieldValue>([
    ['x-queue-type', 'classic'],
    ['x-message-ttl', delayMs],
    ['x-expires', delayMs + Math.max(expiresMs, GRACE_MS_MIN)],
    ['x-dead-letter-exchange', ''],
    ['x-dead-letter-routing-key', queue],
  ])
  const steps = [durableQueue(name, args)]
  return {
    name: `queue ${JSON.stringify(name)}`,
    exchange: '',
    routingKey: name,
    mandatory: true,
    steps,
    expires: true,
  }
}

/**
 * The permanent queue may exist with other arguments, so the name must differ. With a leading zero, consumers of 0.2.0 still
 * recognise it in `x-death` as a retry queue.
 */
export function temporaryRetryQueueName(queue: string, delayMs: number): string {
  return `${queue}.retry.0${delayMs}`
}
