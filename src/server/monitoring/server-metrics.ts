import { X509Certificate } from 'node:crypto'
import { PACKAGE_VERSION } from '../../platform/installation/index.ts'
import type { MetricFamily, MetricSample } from '../../platform/telemetry/index.ts'
import type { BrokerStatistics } from '../broker/internal.ts'
import type { GroupReport, NodeReport } from '../cluster/peers/index.ts'
import type { CoordinationServer } from '../coordination/index.ts'
import type { ServerState } from './server-state.ts'
import { alarmsOf } from './server-watch.ts'

/** Queues that get series of their own. The shortest queues beyond it are summed in series without labels. */
const QUEUES_MAX = 10_000

type Queue = BrokerStatistics['queues'][number]

/** The metrics of a server. Those of the broker have the names of RabbitMQ's Prometheus plugin. */
export function* serverMetrics(state: ServerState, isReady: boolean): Generator<MetricFamily> {
  const { coordination, dataSets, cluster } = state
  const broker = state.broker()
  yield* processMetrics(state, isReady)
  yield* diskMetrics(state)
  if (state.lastBackupMs !== undefined)
    yield family(
      'fenbu_server_last_backup_seconds',
      'Start of the last good backup from this server, as Unix time.',
      state.lastBackupMs / 1000,
    )
  if (cluster) yield* clusterMetrics(cluster)
  if (coordination) yield* coordinationMetrics(coordination)
  if (broker) yield* [...brokerMetrics(broker), ...globalMetrics(broker)]
  if (dataSets) {
    yield family('fenbu_data_sets_bytes', 'Approximate memory of all data sets.', dataSets.bytes)
    yield family('fenbu_data_sets_limit_bytes', 'Memory limit of the data sets.', dataSets.maxBytes)
  }
}

function* processMetrics(state: ServerState, isReady: boolean): Generator<MetricFamily> {
  const { nodeId, clusterId, listeners, tls } = state
  const { user, system } = process.cpuUsage()
  yield family('fenbu_server_info', 'Version and identity of the server.', [
    sample({ version: PACKAGE_VERSION, node: nodeId, cluster: clusterId }, 1),
  ])
  yield family('rabbitmq_identity_info', 'Identity of the server, by which dashboards select it.', [
    sample({ rabbitmq_node: nodeId, rabbitmq_cluster: clusterId }, 1),
  ])
  yield family('fenbu_server_ready', '1 if /readyz succeeds.', Number(isReady))
  yield family(
    'fenbu_server_alarm',
    '1 while a resource is exhausted.',
    Object.entries(alarmsOf(state)).map(([resource, isRaised]) => sample({ resource }, Number(isRaised))),
  )
  yield family(
    'fenbu_server_connections',
    'Open connections of a port.',
    listeners.map(({ address, connections }) => sample({ port: String(address.port) }, connections.size)),
  )
  yield family('process_resident_memory_bytes', 'Resident memory of the process.', process.memoryUsage.rss())
  yield family('process_cpu_seconds_total', 'CPU time of the process.', (user + system) / 1e6)
  yield family(
    'process_start_time_seconds',
    'Start of the process, as Unix time.',
    performance.timeOrigin / 1000,
  )
  if (tls?.cert === undefined) return
  const expiryMs = Date.parse(new X509Certificate(tls.cert).validTo)
  yield family(
    'fenbu_server_certificate_expiry_seconds',
    'Expiry of the certificate, as Unix time.',
    expiryMs / 1000,
  )
}

function* diskMetrics({ disk, log }: ServerState): Generator<MetricFamily> {
  if (disk) {
    yield family('rabbitmq_disk_space_available_bytes', 'Free space for the data directory.', disk.freeBytes)
    yield family(
      'rabbitmq_disk_space_available_limit_bytes',
      'Threshold of the disk alarm.',
      disk.reserveBytes,
    )
  }
  if (log === undefined) return
  const { bytes, waitingBytes, batches, syncs } = log.status()
  yield family('fenbu_log_bytes', 'Size of the write-ahead log.', bytes)
  yield family('fenbu_log_pending_bytes', 'Records that wait for the disk.', waitingBytes)
  yield family('fenbu_log_batches_total', 'Batches written to the log, with one sync each.', batches)
  yield family('fenbu_log_syncs_total', 'Syncs of the log.', syncs.count)
  yield family('fenbu_log_sync_seconds_total', 'Time that those syncs took.', syncs.totalMs / 1000)
  yield family('fenbu_log_slow_syncs_total', 'Syncs that took 100 ms or more, or have so far.', syncs.slow)
  yield family(
    'fenbu_log_pending_sync_seconds',
    'Age of the sync that has not returned.',
    syncs.pendingMs / 1000,
  )
}

function* clusterMetrics({ groups, peers, refused = {} }: NodeReport): Generator<MetricFamily> {
  const ofGroups = (name: string, help: string, read: (group: GroupReport) => number): MetricFamily =>
    family(
      `fenbu_replication_${name}`,
      help,
      groups.map((group) => sample({ group: group.name }, read(group))),
    )
  yield ofGroups('has_leader', '1 if this server knows a leader.', ({ leader }) =>
    Number(leader !== undefined),
  )
  yield ofGroups('is_leader', '1 if this server is the leader.', ({ role }) => Number(role === 'leader'))
  yield ofGroups('epoch', 'Current term or epoch. Each election raises it.', ({ epoch }) => epoch)
  yield ofGroups('last_index', 'Index of the last entry in the log.', ({ lastIndex }) => lastIndex)
  yield ofGroups('commit_index', 'Index of the last committed entry.', ({ commitIndex }) => commitIndex)
  yield ofGroups('applied_index', 'Index of the last applied entry.', ({ appliedIndex }) => appliedIndex)
  yield ofGroups('voters', 'Voting members.', ({ voters }) => voters.length)
  // A member that was replaced at the same address may still be listed as a peer.
  const members = new Set(
    groups.flatMap(({ voters, learners }) => [...voters, ...learners].map(({ id }) => id)),
  )
  yield family(
    'fenbu_cluster_member_connected',
    '1 if this server is connected to the member.',
    peers
      .filter(({ id }) => members.has(id))
      .map(({ id, address, connected }) => sample({ member: address, id }, Number(connected))),
  )
  yield family(
    'fenbu_cluster_refused_connections_total',
    'Refused connections of the peer protocol.',
    Object.entries(refused).map(([code, count]) => sample({ code }, count)),
  )
}

function* coordinationMetrics(server: CoordinationServer): Generator<MetricFamily> {
  const report = server.status()
  const { statistics } = report
  const of = (name: string, help: string, value: number | readonly MetricSample[]): MetricFamily =>
    family(`fenbu_coordination_${name}`, help, value)
  yield of('sessions', 'Sessions of the whole cluster.', report.sessionCount)
  yield of('connections', 'Client connections of this server.', statistics.connections)
  yield of('znodes', 'Nodes of the tree.', report.nodeCount)
  yield of('ephemerals', 'Ephemeral nodes.', report.ephemeralCount)
  yield of('watches', 'Watches on this server.', report.watchCount)
  yield of('tree_bytes', 'Approximate memory of the tree.', report.treeBytes)
  yield of('tree_limit_bytes', 'Memory limit of the tree.', server.maxTreeBytes)
  yield of('outstanding_requests', 'Requests that wait for a reply.', report.outstanding)
  yield of('requests_total', 'Packets received from clients.', statistics.received)
  yield of(
    'refused_total',
    'Refused requests and logins.',
    [...statistics.refused].map(([reason, count]) => sample({ reason }, count)),
  )
}

function* brokerMetrics({ queues, connections }: BrokerStatistics): Generator<MetricFamily> {
  yield family('rabbitmq_connections', 'Open AMQP connections.', connections.length)
  yield family(
    'rabbitmq_channels',
    'Open channels.',
    sum(connections, ({ channels }) => channels),
  )
  yield family(
    'rabbitmq_consumers',
    'Consumers.',
    sum(queues, ({ consumers }) => consumers),
  )
  yield family('rabbitmq_queues', 'Queues.', queues.length)
  const ordered = queues.length > QUEUES_MAX ? queues.toSorted((a, b) => b.messages - a.messages) : queues
  const [listed, others] = [ordered.slice(0, QUEUES_MAX), ordered.slice(QUEUES_MAX)]
  const ofQueues = (name: string, help: string, read: (queue: Queue) => number): MetricFamily =>
    family(`rabbitmq_queue_${name}`, help, [
      ...listed.map((queue) => sample({ vhost: queue.vhost, queue: queue.name }, read(queue))),
      ...(others.length > 0 ? [sample({}, sum(others, read))] : []),
    ])
  yield ofQueues('messages', 'Ready and unacknowledged messages.', (queue) => queue.messages)
  yield ofQueues('messages_ready', 'Messages that wait for a consumer.', (queue) => queue.messagesReady)
  yield ofQueues('messages_unacked', 'Unacknowledged deliveries.', (queue) => queue.messagesUnacknowledged)
  yield ofQueues('consumers', 'Consumers of a queue.', (queue) => queue.consumers)
  yield ofQueues(
    'messages_published_total',
    'Messages routed to a queue.',
    (queue) => queue.messageStats.publish,
  )
  yield ofQueues('messages_acked_total', 'Acknowledged messages.', (queue) => queue.messageStats.ack)
}

function* globalMetrics({ counters, queues }: BrokerStatistics): Generator<MetricFamily> {
  const of = (name: string, help: string, value: number): MetricFamily =>
    family(`rabbitmq_global_${name}`, help, [sample({ protocol: 'amqp091' }, value)])
  const { deliver, deliverNoAck, get, getNoAck } = counters
  const totals = [
    ['received', 'Messages from publishers.', counters.publish],
    ['received_confirm', 'Messages from publishers in confirm mode.', counters.publishToConfirm],
    ['confirmed', 'Messages confirmed with basic.ack.', counters.confirm],
    ['routed', 'Published messages, once for each of their queues.', counters.route],
    ['unroutable_dropped', 'Messages that reached no queue.', counters.dropUnroutable],
    ['unroutable_returned', 'Mandatory messages that reached no queue.', counters.returnUnroutable],
    ['delivered', 'All deliveries.', deliver + deliverNoAck + get + getNoAck],
    ['delivered_consume_manual_ack', 'Deliveries to consumers that acknowledge.', deliver],
    ['delivered_consume_auto_ack', 'Deliveries to no-ack consumers.', deliverNoAck],
    ['delivered_get_manual_ack', 'Deliveries by basic.get that need an acknowledgement.', get],
    ['delivered_get_auto_ack', 'Deliveries by basic.get in no-ack mode.', getNoAck],
    ['get_empty', 'Calls of basic.get that found no message.', counters.getEmpty],
    ['redelivered', 'Deliveries marked as redelivered.', counters.redeliver],
    ['acknowledged', 'Acknowledged deliveries.', counters.ack],
  ] as const
  for (const [name, help, value] of totals) yield of(`messages_${name}_total`, help, value)
  yield of(
    'consumers',
    'Consumers.',
    sum(queues, ({ consumers }) => consumers),
  )
}

function family(name: string, help: string, value: number | readonly MetricSample[]): MetricFamily {
  const samples = typeof value === 'number' ? [sample({}, value)] : value
  return { name, help, type: name.endsWith('_total') ? 'counter' : 'gauge', samples }
}

function sample(labels: MetricSample['labels'], value: number): MetricSample {
  return { labels, value }
}

function sum<Item>(items: readonly Item[], read: (item: Item) => number): number {
  return items.reduce((total, item) => total + read(item), 0)
}
