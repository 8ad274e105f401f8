import { setMaxListeners } from 'node:events'
import { runDetached } from '../../platform/async-context/index.ts'
import type { FenbuError } from '../../platform/base/index.ts'
import { guardListeners } from '../../platform/telemetry/index.ts'
import type { BrokerLink } from '../connection/broker-link.ts'
import type { Channel } from '../connection/channel.ts'
import { mqClientError } from '../errors.ts'
import { Acknowledgements } from './acknowledgements.ts'
import { Delivery, type DeliverySource } from './delivery.ts'
import type { ConsumerDependencies, DeliveryProcessor } from './delivery-processor.ts'

/** A connection that ends within this time after the event loop was blocked is taken to have ended for that reason, in ms. */
const AFTER_BLOCKING_MS = 2_000

/** A channel that deliveries arrive on. */
export interface ConsumerChannel {
  readonly channel: Channel
  /** Aborts the handlers of its deliveries. */
  readonly handlers: AbortController
}

export interface ConsumerChannelEvents {
  received(delivery: Delivery): void
  /** Called after the handlers' signal has aborted. */
  closed(reason: FenbuError): void
}

/** Opens a channel for a consumer of `queue`. It closes itself if the broker cancels the consumer. Rejects with `MQ_…`. */
export async function openConsumerChannel(
  link: BrokerLink,
  queue: string,
  { world, messageClock }: ConsumerDependencies,
  processor: DeliveryProcessor,
  events: ConsumerChannelEvents,
): Promise<ConsumerChannel> {
  const [handlers, closed] = [new AbortController(), new AbortController()]
  // Every delivery of the channel may listen.
  setMaxListeners(0, handlers.signal, closed.signal)
  const channel: Channel = await link.channel({
    message: (message) => events.received(new Delivery(message, source, world.clock.monotonicMs())),
    // The queue was deleted or moved to another node.
    cancelled: () => void channel.close(),
    closed: (reason) => {
      if (link.isClosed && link.liveness.wasBlockedSince(world.clock.monotonicMs() - AFTER_BLOCKING_MS))
        processor.warnOfBlocking()
      processor.channelClosed(handlers.signal, reason)
      const what = `${queue}: the channel closed, and the broker redelivers the message: ${reason.message}`
      for (const one of [handlers, closed])
        runDetached(() => one.abort(mqClientError('MQ_CONNECTION_LOST', what)))
      events.closed(reason)
    },
  })
  const source: DeliverySource = {
    subscription: processor.queue,
    channel,
    acknowledgements: new Acknowledgements(channel, link, world.clock),
    liveness: link.liveness,
    clock: messageClock,
    signal: guardListeners(handlers.signal),
    channelClosed: closed.signal,
  }
  return { channel, handlers }
}
