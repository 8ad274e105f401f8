import type { FieldTable } from '../../../protocols/amqp/index.ts'
import type { BrokerState } from './log/broker-state.ts'
import type { Queue } from './queue/queue.ts'
import type { VirtualHost } from './topology/virtual-host.ts'

/** A queue as the management API lists it. */
export interface QueueListing {
  readonly name: string
  readonly vhost: string
  readonly durable: boolean
  readonly autoDelete: boolean
  readonly exclusive: boolean
  readonly type: 'classic' | 'quorum'
  readonly arguments: FieldTable
  /** Number of ready and unacknowledged messages. */
  readonly messages: number
  readonly messagesReady: number
  readonly messagesUnacknowledged: number
  readonly consumers: number
  /** Totals since the server started. */
  readonly messageStats: { readonly publish: number; readonly ack: number }
}

export function listQueues(hosts: readonly VirtualHost[]): QueueListing[] {
  return hosts.flatMap(({ queues }) => [...queues.values()].map(listQueue))
}

/** Returns the virtual hosts that `mayEnter` accepts. */
export function hostsOf(state: BrokerState, mayEnter: (host: string) => boolean): VirtualHost[] {
  return [...state.hosts.values()].filter(({ name }) => mayEnter(name))
}

export function listQueue(queue: Queue): QueueListing {
  let messages = 0
  for (const [, { unsettled }] of queue.levels.counts()) messages += unsettled
  const { name, virtualHost: vhost, messageCount: messagesReady } = queue
  return {
    name,
    vhost,
    durable: queue.isDurable,
    autoDelete: queue.isAutoDelete,
    exclusive: queue.isExclusive,
    type: queue.settings.type,
    arguments: queue.args,
    messages,
    messagesReady,
    messagesUnacknowledged: messages - messagesReady,
    consumers: queue.consumers.size,
    messageStats: { publish: queue.counters.publish, ack: queue.counters.ack },
  }
}
