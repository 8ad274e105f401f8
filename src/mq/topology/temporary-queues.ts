// The helper queues of a subscription with `expiresMs`. The broker deletes them when they are unused (`x-expires`), so they
// also go when their process is killed. The publisher renews one whenever it sends a message to it.
import type { FieldTable, FieldValue } from '../../protocols/amqp/index.ts'
import type { Destination } from '../publishing/outgoing-message.ts'
import { DELIVERY_LIMIT_NONE, durableQueue, waitingQueueArguments } from './topology.ts'

/** Shortest time by which a queue outlives a message, in ms. A second of it may have passed since the renewal. */
export const GRACE_MS_MIN = 5_000

/** The options of a temporary subscription that its helper queues depend on. */
export interface Lifetime {
  readonly expiresMs: number
  readonly isReplicated: boolean
  /** Undefined if the dead letters are kept. */
  readonly deadExpiresMs: number | undefined
}

export function temporaryRetryQueue(queue: string, delayMs: number, lifetime: Lifetime): Destination {
  const args = lifetime.isReplicated
    ? waitingQueueArguments(delayMs, '', queue)
    : new Map<string, FieldValue>([
        ['x-message-ttl', delayMs],
        ['x-dead-letter-exchange', ''],
        ['x-dead-letter-routing-key', queue],
      ])
  const expiresMs = delayMs + Math.max(lifetime.expiresMs, GRACE_MS_MIN)
  return expiringQueue(temporaryRetryQueueName(queue, delayMs), expiresMs, lifetime.isReplicated, args)
}

/**
 * The permanent queue may exist with other arguments, so the name must differ. With a leading zero, it keeps the form by
 * which a consumer recognises a retry queue in `x-death`.
 */
export function temporaryRetryQueueName(queue: string, delayMs: number): string {
  return `${queue}.retry.0${delayMs}`
}

/** Returns the dead-letter queue if it is temporary too. */
export function temporaryDeadQueue(queue: string, lifetime: Lifetime | undefined): Destination | undefined {
  if (lifetime?.deadExpiresMs === undefined) return undefined
  return expiringQueue(`${queue}.dead`, lifetime.deadExpiresMs, lifetime.isReplicated, new Map())
}

function expiringQueue(queue: string, expiresMs: number, isQuorum: boolean, more: FieldTable): Destination {
  const args = new Map(more).set('x-queue-type', isQuorum ? 'quorum' : 'classic').set('x-expires', expiresMs)
  // Each renewal of a quorum queue counts as a delivery of its first message.
  if (isQuorum) args.set('x-delivery-limit', DELIVERY_LIMIT_NONE)

  return {
    name: `queue ${JSON.stringify(queue)}`,
    exchange: '',
    routingKey: queue,
    mandatory: true,
    steps: [durableQueue(queue, args)],
    expires: { queue, isQuorum },
  }
}
