// The broker as a whole, its health, and its connections, channels and consumers.

import { mqError } from '../../protocols/amqp/index.ts'
import { type AmqpConnection, listQueues } from '../broker/core/index.ts'
import { type Call, found, type ManagementResponse, NO_CONTENT, ok, type Route } from './call.ts'
import type { Fields } from './json.ts'
import { list } from './listing.ts'
import { withChannel } from './local-channel.ts'
import type { ManagedConnection } from './managed-broker.ts'
import { hostStats } from './message-stats.ts'
import {
  channelName,
  channelRecord,
  channelsOf,
  connectionRecord,
  consumerRecords,
  messageCounts,
  NODE,
} from './records.ts'

/** The version of RabbitMQ whose behaviour the broker follows. Tools choose their requests by it. */
export const RABBITMQ_VERSION = '4.2.0'
const EXCHANGE_TYPES = ['direct', 'fanout', 'headers', 'topic', 'x-consistent-hash', 'x-delayed-message']
const HEALTHY = { status: 'ok' }

export const STATUS_ROUTES: readonly Route[] = [
  ['GET overview', overview],
  ['GET cluster-name', () => ok({ name: NODE })],
  ['GET whoami', ({ user: { name }, broker }) => ok({ name, tags: broker.users.tags(name) })],
  ['GET nodes', async (call) => list(call, [await nodeRecord(call)], (one) => one), 'monitoring'],
  [
    'GET nodes/:name',
    async (call) => ok(found(call.path.name === NODE && (await nodeRecord(call)))),
    'monitoring',
  ],
  ['GET health/checks/alarms', alarms],
  ['GET health/checks/local-alarms', alarms],
  // Only a serving broker answers, and it serves all virtual hosts.
  ['GET health/checks/virtual-hosts', () => ok(HEALTHY)],
  ['GET health/checks/is-in-service', () => ok(HEALTHY)],
  ['GET health/checks/ready-to-serve-clients', () => ok(HEALTHY)],
  ['GET healthchecks/node', alarms],
  ['GET aliveness-test/:vhost', aliveness],
  ...['connections', 'vhosts/:vhost/connections'].map(
    (path): Route => [`GET ${path}`, (call) => list(call, call.connections(), connectionRecord)],
  ),
  ['GET connections/:name', (call) => ok(connectionRecord(connection(call)))],
  ['DELETE connections/:name', closeConnection],
  ['GET connections/:name/channels', (call) => list(call, channelsOf([connection(call)]), channelRecord)],
  ...['channels', 'vhosts/:vhost/channels'].map(
    (path): Route => [`GET ${path}`, (call) => list(call, channelsOf(call.connections()), channelRecord)],
  ),
  [
    'GET channels/:name',
    (call) =>
      ok(
        channelRecord(
          found(channelsOf(call.connections()).find((one) => channelName(one) === call.path.name)),
        ),
      ),
  ],
  ...['consumers', 'consumers/:vhost'].map(
    (path): Route => [
      `GET ${path}`,
      (call) => list(call, consumerRecords(channelsOf(call.connections())), (one) => one),
    ],
  ),
]

export function disconnect(client: AmqpConnection, reason: string): void {
  client.refuse(mqError('MQ_CONNECTION_FORCED', reason))
}

function overview(call: Call): ManagementResponse {
  const hosts = call.hosts()
  const queues = listQueues(hosts)
  const connections = call.connections()
  return ok({
    product_name: 'fenbu',
    product_version: call.broker.version,
    rabbitmq_version: RABBITMQ_VERSION,
    management_version: RABBITMQ_VERSION,
    cluster_name: NODE,
    node: NODE,
    rates_mode: 'basic',
    exchange_types: EXCHANGE_TYPES.map((name) => ({ name, enabled: true })),
    message_stats: hostStats(call.server, hosts),
    queue_totals: messageCounts(queues),
    object_totals: {
      connections: connections.length,
      channels: channelsOf(connections).length,
      consumers: queues.reduce((count, { consumers }) => count + consumers, 0),
      exchanges: hosts.reduce((count, { exchanges }) => count + exchanges.size, 0),
      queues: queues.length,
    },
  })
}

async function nodeRecord({ broker, server }: Call): Promise<Fields> {
  await server.measureDisk()
  return {
    name: NODE,
    type: 'disc',
    running: true,
    uptime: Math.round(process.uptime() * 1000),
    mem_used: process.memoryUsage.rss(),
    mem_alarm: broker.memory.isExhausted,
    disk_free_alarm: broker.hasAlarm,
    partitions: [],
  }
}

async function alarms({ broker, server }: Call): Promise<ManagementResponse> {
  await server.measureDisk()
  if (!broker.hasAlarm && !broker.memory.isExhausted) return ok(HEALTHY)
  const alarms = [{ node: NODE, resource: broker.hasAlarm ? 'disk' : 'memory' }]
  return ok({ status: 'failed', reason: 'resource alarms are in effect', alarms }, 503)
}

/** Sends a message through a temporary queue. */
function aliveness(call: Call): Promise<ManagementResponse> {
  return withChannel(call, async (channel) => {
    const queue = call.broker.uniqueName('aliveness-test.')
    await channel.call('queue.declare', { queue, exclusive: true })
    await channel.publish('', queue, {}, new Uint8Array(1))
    const { name } = await channel.call('basic.get', { queue, noAck: true })
    return name === 'basic.get-ok'
      ? ok(HEALTHY)
      : ok({ status: 'failed', reason: 'the message did not arrive' }, 503)
  })
}

function connection(call: Call): ManagedConnection {
  return found(call.connections().find(({ client }) => client.link.peer.address === call.path.name))
}

function closeConnection(call: Call): ManagementResponse {
  const { client } = connection(call)
  if (client.userName !== call.user.name && !call.hasRole('administrator'))
    throw mqError('MQ_ACCESS_REFUSED', "only an administrator may close another user's connection")
  disconnect(client, 'Closed via management plugin')
  return NO_CONTENT
}
