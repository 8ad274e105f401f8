import type { FenbuError } from '../../platform/base/index.ts'
import { mqClientError } from '../errors.ts'
import { ROUTE_HEADERS } from '../messages/message-headers.ts'
import type { Destination, Envelope } from './outgoing-message.ts'

/** The error for a `basic.nack`, which names neither the queue that has rejected the message nor the reason. */
export function rejectionOf({ destination, properties }: Envelope, isFenbuBroker: boolean): FenbuError {
  const rejected = `${destination.name}: the broker rejected the message (basic.nack)`
  const unknown = (why: string): FenbuError =>
    mqClientError('MQ_NOT_TAKEN', `${rejected}; ${why}`, { outcome: 'unknown' })

  // A delayed message goes to exactly one quorum queue.
  if (destination.downstream === undefined) {
    if (destination.exchange !== '' || ROUTE_HEADERS.some((name) => properties.headers?.has(name)))
      return unknown('one of its queues may be full or unavailable, and the others may have their copy')
    // When the node of a classic queue fails, RabbitMQ rejects all unconfirmed messages, even those that it has delivered.
    if (!isFenbuBroker && !isQuorum(destination))
      return unknown('the queue may be full, or its node may have failed before or after the message arrived')
  }
  return mqClientError('MQ_NOT_TAKEN', `${rejected}; the queue may be full`)
}

function isQuorum({ steps, routingKey }: Destination): boolean {
  return steps.some(({ name, fields }) => {
    if (name !== 'queue.declare' || fields.queue !== routingKey) return false
    return fields.arguments?.get('x-queue-type') === 'quorum'
  })
}
