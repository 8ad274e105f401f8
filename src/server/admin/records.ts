// Objects of the broker in the shape of RabbitMQ's management API. The `…Definition` functions give the fields of definitions.json.

import { createHash } from 'node:crypto'
import type { FieldTable } from '../../protocols/amqp/index.ts'
import {
  type AppliedPolicies,
  type Channel,
  type Exchange,
  listQueue,
  Queue,
  type QueueListing,
  type VirtualHost,
} from '../broker/core/index.ts'
import { type Fields, toJson } from './json.ts'
import type { ManagedBroker, ManagedConnection } from './managed-broker.ts'
import { queueStats } from './message-stats.ts'

/** The API shows the broker as one node, because one server serves all clients. */
export const NODE = 'fenbu'

export interface HostBinding {
  readonly vhost: string
  /** Empty for the default exchange. */
  readonly source: string
  readonly destination: Queue | Exchange
  readonly routingKey: string
  readonly args: FieldTable
}

export function queuesOf(hosts: readonly VirtualHost[]): Queue[] {
  return hosts.flatMap(({ queues }) => [...queues.values()])
}

export function exchangesOf(hosts: readonly VirtualHost[]): { vhost: string; exchange: Exchange }[] {
  return hosts.flatMap(({ name, exchanges }) =>
    [...exchanges.values()].map((exchange) => ({ vhost: name, exchange })),
  )
}

/** Returns the bindings to a destination, with a queue's implicit one from the default exchange. */
export function bindingsTo(vhost: string, destination: Queue | Exchange): HostBinding[] {
  const implicit = { vhost, source: '', destination, routingKey: destination.name, args: NO_ARGUMENTS }
  return [
    ...(destination instanceof Queue ? [implicit] : []),
    ...[...destination.incoming.values()].map((one) => ({ ...one, vhost, source: one.source.name })),
  ]
}

export function bindingsOf(hosts: readonly VirtualHost[]): HostBinding[] {
  return hosts.flatMap(({ name, queues, exchanges }) =>
    [...queues.values(), ...exchanges.values()].flatMap((destination) => bindingsTo(name, destination)),
  )
}

export function queueDefinition({ name, virtualHost, isDurable, isAutoDelete, args }: Queue): Fields {
  return { name, vhost: virtualHost, durable: isDurable, auto_delete: isAutoDelete, arguments: args }
}

/** Adds no fields after a spread: V8 would give each record hidden classes of its own, which is slow for a long list. */
export function queueRecord(server: ManagedBroker, queue: Queue): Fields {
  const state = {
    exclusive: queue.isExclusive,
    type: queue.settings.type,
    node: NODE,
    state: 'running',
    consumers: queue.consumers.size,
  }
  const stats = { message_stats: queueStats(server, queue) }
  return Object.assign(
    queueDefinition(queue),
    state,
    messageCounts([listQueue(queue)]),
    stats,
    policyFields(queue.applied),
  )
}

function policyFields({ policy, operatorPolicy, definition }: AppliedPolicies): Fields {
  return { policy, operator_policy: operatorPolicy, effective_policy_definition: definition }
}

export function messageCounts(queues: readonly QueueListing[]): Fields {
  let [messages, ready] = [0, 0]
  for (const queue of queues) {
    messages += queue.messages
    ready += queue.messagesReady
  }
  return {
    messages,
    messages_ready: ready,
    messages_unacknowledged: messages - ready,
  }
}

export function exchangeDefinition({ vhost, exchange }: { vhost: string; exchange: Exchange }): Fields {
  const { name, type, isDurable, isAutoDelete, isInternal, args } = exchange
  return {
    name,
    vhost,
    type,
    durable: isDurable,
    auto_delete: isAutoDelete,
    internal: isInternal,
    arguments: args,
  }
}

export function exchangeRecord(item: { vhost: string; exchange: Exchange }): Fields {
  const { delayStore } = item.exchange
  return {
    ...exchangeDefinition(item),
    policy: item.exchange.applied.policy,
    ...(delayStore && { messages_delayed: delayStore.levels.backlogs[0]?.unsettled ?? 0 }),
  }
}

export function bindingDefinition({ vhost, source, destination, routingKey, args }: HostBinding): Fields {
  return {
    source,
    vhost,
    destination: destination.name,
    destination_type: destination instanceof Queue ? 'queue' : 'exchange',
    routing_key: routingKey,
    arguments: args,
  }
}

export function bindingRecord(binding: HostBinding): Fields {
  return { ...bindingDefinition(binding), properties_key: propertiesKey(binding) }
}

/** Identifies a binding among those between two objects: the encoded routing key, then `~` and a hash of any arguments. */
export function propertiesKey({ routingKey, args }: Pick<HostBinding, 'routingKey' | 'args'>): string {
  const key = encodeURIComponent(routingKey).replaceAll('~', '%7E')
  if (args.size === 0) return key || '~'
  const sorted = toJson([...args].sort(([a], [b]) => (a < b ? -1 : 1)))
  return `${key}~${createHash('sha256').update(sorted).digest('base64url').slice(0, 12)}`
}

export function connectionRecord({
  client,
  listing: { connectedAt, ...listing },
}: ManagedConnection): Fields {
  return {
    ...listing,
    ...peerDetails(listing.name),
    node: NODE,
    type: 'network',
    connected_at: connectedAt,
    frame_max: client.frameBytesMax,
    timeout: client.heartbeatSeconds,
    client_properties: client.clientProperties,
    user_provided_name: client.clientProperties.get('connection_name'),
  }
}

export function channelRecord(channel: Channel): Fields {
  return {
    name: channelName(channel),
    number: channel.number,
    user: channel.connection.userName,
    vhost: channel.host.name,
    node: NODE,
    state: channel.isOpen ? 'running' : 'closing',
    connection_details: peerDetails(channel.link.peer.address),
    confirm: channel.publisher.isConfirming,
    transactional: channel.transaction !== undefined,
    consumer_count: channel.consumers.size,
    messages_unacknowledged: channel.unacked.size,
    prefetch_count: channel.prefetch,
    global_prefetch_count: channel.sharedPrefetch,
  }
}

export function channelsOf(connections: readonly ManagedConnection[]): Channel[] {
  return connections.flatMap(({ client }) => [...client.channels.values()])
}

/** Describes the consumers on these channels, or only those of one queue. */
export function consumerRecords(channels: readonly Channel[], only?: Queue): Fields[] {
  return channels.flatMap((channel) =>
    [...channel.consumers.values()]
      .filter(({ queue }) => queue === (only ?? queue))
      .map(({ tag, queue, isNoAck, isExclusive, prefetch, priority }) => ({
        consumer_tag: tag,
        queue: { name: queue.name, vhost: queue.virtualHost },
        ack_required: !isNoAck,
        exclusive: isExclusive,
        prefetch_count: prefetch,
        arguments: priority === 0 ? {} : { 'x-priority': priority },
        channel_details: {
          ...peerDetails(channel.link.peer.address),
          name: channelName(channel),
          connection_name: channel.link.peer.address,
          number: channel.number,
          user: channel.connection.userName,
          node: NODE,
        },
      })),
  )
}

export function channelName({ link, number }: Channel): string {
  return `${link.peer.address} (${number})`
}

function peerDetails(address: string): Fields {
  const colon = address.lastIndexOf(':')
  const host = address.slice(0, colon).replace(/^\[|\]$/g, '')
  return { name: address, peer_host: host, peer_port: Number(address.slice(colon + 1)) }
}

const NO_ARGUMENTS: FieldTable = new Map()
