import type { Backlog } from '../backlog/backlog.ts'
import { mqError } from '../errors.ts'
import { envelopeOf, rewrittenMessage } from '../message-writer.ts'
import { invalidArgument, type QueueArgument } from './queue-argument.ts'

/**
 * Durable queues are equally safe with either type. A `quorum` queue adds `x-delivery-count` to requeued messages.
 * Streams are not supported.
 */
export const queueType: QueueArgument = {
  name: 'x-queue-type',
  read(value, settings, { name, isDurable, isExclusive }) {
    if (value === 'classic') return
    if (value === 'stream')
      throw mqError('MQ_NOT_IMPLEMENTED', 'x-queue-type stream is not supported; use classic or quorum')
    if (value !== 'quorum') throw invalidArgument(this.name, value, 'classic, quorum')
    if (!isDurable || isExclusive)
      throw mqError('MQ_PRECONDITION_FAILED', `quorum queue '${name}' must be durable and not exclusive`)
    settings.type = 'quorum'
    settings.countsDeliveries = true
    settings.beforeDelivery = addDeliveryCount
  },
}

/** Replaces a requeued message with a copy that has the `x-delivery-count` header. */
function addDeliveryCount(backlog: Backlog): void {
  const times = backlog.deliveryCountOf(backlog.sequence)
  if (times === 0) return
  const { bytes, start } = backlog
  const headers = new Map([['x-delivery-count', times]])
  backlog.bytes = rewrittenMessage(bytes, start, envelopeOf(bytes, start), { headers })
  backlog.start = 0
}
