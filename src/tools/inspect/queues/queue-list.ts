// The counts of all queues, from the management API. Reading them delivers no message.
import { cliError } from '../cli-errors.ts'
import { byName } from '../paging.ts'
import type { QueueOutage, QueuePart, QueueRow } from '../types.ts'
import { fetchManagement, type ManagementOptions } from './management.ts'

/** A queue of the application, with the broker's queues that belong to it. */
export interface QueueGroup {
  readonly row: QueueRow
  readonly parts: readonly QueuePart[]
  /** A stream of RabbitMQ keeps its messages after they were consumed. */
  readonly isStream: boolean
  /** Totals since the broker started. They stay 0 on a RabbitMQ without statistics. */
  readonly totals: DeliveryCounts
}

/** A consumer publishes a failed message to a retry or dead-letter queue, and then acknowledges it like any other. */
export interface DeliveryCounts {
  readonly acknowledged: number
  readonly failed: number
}

export interface BrokerAlarm {
  readonly node: string
  readonly resource: string
}

const OUT_RATES = ['ack_details', 'deliver_no_ack_details', 'get_no_ack_details'] as const
const RATES = ['publish_details', ...OUT_RATES] as const

const OUTAGES = ['down', 'crashed', 'stopped', 'minority'] as const

/**
 * RabbitMQ leaves out the counts of a queue that has not reported them yet, and without statistics its consumers and rates.
 * Those of an unavailable queue are absent, stale or empty strings.
 */
interface Listed {
  readonly name: string
  readonly type?: string
  readonly state?: string
  /** The nodes of its replicas, and those of them that run. */
  readonly members?: readonly string[] | ''
  readonly online?: readonly string[] | ''
  readonly messages_ready?: number
  readonly messages_unacknowledged?: number
  readonly consumers?: number
  readonly message_stats?: Readonly<
    Partial<Record<(typeof RATES)[number], { readonly rate?: number }> & Record<'publish' | 'ack', number>>
  >
}

type Member = readonly [role: QueuePart['role'], queue: Listed]

const COLUMNS = `name,type,state,members,online,messages_ready,messages_unacknowledged,consumers,message_stats.publish,message_stats.ack,${RATES.map((name) => `message_stats.${name}.rate`)}`

/** The names that fenbu's client gives to the queues behind a queue. Each group has the name of its role. */
const SUFFIX =
  /\.(?:(?<dead>dead)|(?<retry>retry\.\d+)|(?<delay>delay\.\d+s)|(?<partition>part\.\d+)|(?<members>members)|(?<run>run\.[\da-f]{8,}))$/

/** The queues of one virtual host, by name. */
export async function listQueues(
  url: string,
  virtualHost: string,
  options: ManagementOptions,
): Promise<readonly QueueGroup[]> {
  // The list of all virtual hosts would be empty for a misspelt one, or for one that the user may not see.
  const what = `queues/${encodeURIComponent(virtualHost)}`
  // Without `enable_queue_totals`, a RabbitMQ whose statistics are disabled reports no counts.
  const query = { columns: COLUMNS, enable_queue_totals: 'true' }
  const listed = (await fetchManagement<readonly Listed[]>(url, what, options, query)).toSorted(byName)
  const names = new Set(listed.map(({ name }) => name))
  const groups = new Map<string, Member[]>()
  for (const queue of listed) {
    const [owner, role] = placeOf(queue.name, names)
    if (!groups.has(owner)) groups.set(owner, [])
    groups.get(owner)!.push([role, queue])
  }
  return [...groups].map(([name, members]) => groupOf(name, members)).sort((a, b) => byName(a.row, b.row))
}

/** The resources for which the broker blocks publishers. */
export async function listAlarms(url: string, options: ManagementOptions): Promise<readonly BrokerAlarm[]> {
  type Reply = {
    readonly status?: string
    readonly reason?: string
    readonly alarms?: readonly BrokerAlarm[]
  }
  const { status, reason, alarms } = await fetchManagement<Reply>(
    url,
    'health/checks/alarms',
    { ...options, statuses: [200, 503] },
    {},
  )
  if (status !== 'ok' && alarms === undefined)
    throw cliError('CLI_MANAGEMENT_FAILED', `the broker is not serving: ${reason}`)
  return alarms ?? []
}

function placeOf(
  name: string,
  names: ReadonlySet<string>,
): readonly [owner: string, role: QueuePart['role']] {
  const match = SUFFIX.exec(name)
  if (match === null || match.index === 0) return [name, 'main']
  const owner = name.slice(0, match.index)
  const { dead, retry, delay, partition, run } = match.groups!
  if (dead) return [owner, 'dead']
  if (retry || delay || run) {
    const [outer, role] = placeOf(owner, names)
    return [role === 'partition' ? outer : owner, retry ? 'retry' : delay ? 'delay' : 'internal']
  }
  const isOrdered = names.has(`${owner}.members`) && names.has(`${owner}.part.0`)
  return isOrdered ? [owner, partition ? 'partition' : 'internal'] : [name, 'main']
}

function outageOf({ name: part, type, state: reported, members, online }: Listed): QueueOutage | undefined {
  // RabbitMQ 3.10 has no state `minority`.
  const isMinority = type === 'quorum' && members && online && 2 * online.length <= members.length
  const state = OUTAGES.find((each) => each === reported) ?? (isMinority ? 'minority' : undefined)
  return state && { part, state }
}

function groupOf(name: string, members: readonly Member[]): QueueGroup {
  const parts = members.map(([role, queue]): QueuePart => {
    const outage = outageOf(queue)
    if (outage) return { name: queue.name, role, ready: 0, unacked: 0, consumers: null, outage }
    const { messages_ready: ready = 0, messages_unacknowledged: unacked = 0, consumers } = queue
    const isUnknown = consumers === undefined && queue.messages_ready !== undefined
    return { name: queue.name, role, ready, unacked, consumers: isUnknown ? null : (consumers ?? 0) }
  })
  const isOrdered = parts.some(({ role }) => role === 'partition')
  const outage = parts.find((part) => part.outage)?.outage
  const row = {
    name,
    ...(outage && { outage }),
    ready: 0,
    unacked: 0,
    consumers: 0 as number | null,
    retrying: 0,
    delayed: 0,
    dead: 0,
    partitions: 0,
    publishRate: 0,
    ackRate: 0,
  }
  for (const [at, { role, ready, unacked, consumers }] of parts.entries()) {
    if (role === 'retry') row.retrying += ready + unacked
    if (role === 'delay') row.delayed += ready + unacked
    if (role === 'dead') row.dead += ready + unacked
    if (role === 'partition') row.partitions++
    if (role !== 'main' && role !== 'partition' && role !== 'internal') continue
    // A process that consumes all partitions counts once. It may consume the queue with the plain name twice.
    if (role !== 'main' || !isOrdered)
      row.consumers = row.consumers === null || consumers === null ? null : Math.max(row.consumers, consumers)
    if (role === 'internal' || parts[at]!.outage) continue
    const stats = members[at]![1].message_stats
    row.ready += ready
    row.unacked += unacked
    row.publishRate += stats?.publish_details?.rate ?? 0
    for (const field of OUT_RATES) row.ackRate += stats?.[field]?.rate ?? 0
  }
  return {
    row,
    parts,
    isStream: members.some(([, { type }]) => type === 'stream'),
    totals: totalsOf(members),
  }
}

function totalsOf(members: readonly Member[]): DeliveryCounts {
  const totals = { acknowledged: 0, failed: 0 }
  for (const [role, { message_stats: stats }] of members) {
    if (role === 'main' || role === 'partition') totals.acknowledged += stats?.ack ?? 0
    if (role === 'retry' || role === 'dead') totals.failed += stats?.publish ?? 0
  }
  return totals
}
