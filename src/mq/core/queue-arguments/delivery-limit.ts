import { type QueueArgument, wholeNumber } from './queue-argument.ts'

/**
 * Maximum number of requeues per message, after which it is dead-lettered as `delivery_limit`. Negative for no limit.
 */
export const deliveryLimit: QueueArgument = {
  name: 'x-delivery-limit',
  read(value, settings) {
    const limit = wholeNumber(this.name, value, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
    if (limit >= 0) settings.deliveryLimit = limit
    settings.countsDeliveries = true
  },
}
