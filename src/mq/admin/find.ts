import { randomBytes } from 'node:crypto'
import { isFenbuError } from '../../platform/base/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import { POSTPONE_DELAYS_MS, retryQueueName } from '../failures/retry-policy.ts'
import { HEADER } from '../messages/message-headers.ts'
import { RETRY_DELAYS_MS_DEFAULT } from '../messages/message-options.ts'
import { delayQueueName } from '../topology/delay-ladder.ts'
import { membersName, partitionName } from '../topology/partitions.ts'
import { temporaryRetryQueueName } from '../topology/temporary-queues.ts'
import type { ChannelClient } from './channel-client.ts'

/** A queue as the application names it. */
export interface FoundQueue {
  readonly name: string
  readonly isOrdered: boolean
  /** The broker's queues that hold its messages: itself, or its partitions. */
  readonly queues: readonly string[]
}

/** Finds a queue and its partitions. Rejects with `MQ_NOT_FOUND`. */
export async function findQueue(client: ChannelClient, name: string): Promise<FoundQueue> {
  if (!(await exists(client, name)))
    throw mqError('MQ_NOT_FOUND', `queue ${JSON.stringify(name)} does not exist on ${client.status.url}`)
  const partitions = await partitionsOf(client, name)
  return { name, isOrdered: partitions.length > 0, queues: partitions.length > 0 ? partitions : [name] }
}

/** The partitions of an ordered queue; none for another queue. */
export async function partitionsOf(client: ChannelClient, name: string): Promise<readonly string[]> {
  const partitions: string[] = []
  if (!(await exists(client, membersName(name)))) return partitions
  while (await exists(client, partitionName(name, partitions.length)))
    partitions.push(partitionName(name, partitions.length))
  return partitions
}

/** True for `<queue>.part.<n>` of an ordered queue. */
export async function isPartition(client: ChannelClient, name: string): Promise<boolean> {
  const queue = orderedQueueOf(name)
  return queue !== undefined && (await exists(client, membersName(queue)))
}

/** `<queue>` for a name of the form `<queue>.part.<n>`. */
export function orderedQueueOf(name: string): string | undefined {
  return /^(.+)\.part\.\d+$/s.exec(name)?.[1]
}

/** Finds the queue that a dead letter returns to. The partition that it names may date from another number of partitions. */
export async function findOrigin(client: ChannelClient, name: string): Promise<FoundQueue> {
  const queue = orderedQueueOf(name)
  if (queue === undefined) return await findQueue(client, name)
  const isPlain = !(await isPartition(client, name)) && (await exists(client, name))
  return await findQueue(client, isPlain ? name : queue)
}

/**
 * True if both clients use the same virtual host of one broker or cluster, whatever their addresses: the second then sees an
 * exclusive queue of the first. It is named like a crash marker of `queue`, which consumers have the permission for.
 * Undefined if a permission is missing.
 */
export async function isSameBroker(
  first: ChannelClient,
  second: ChannelClient,
  queue: string,
): Promise<boolean | undefined> {
  const name = `${queue}.run.${randomBytes(6).toString('hex')}`
  try {
    const channel = await first.channel()
    const fields = { queue: Buffer.byteLength(name) > 255 ? '' : name, exclusive: true }
    const { queue: probe } = await channel.call('queue.declare', fields)
    try {
      return await exists(second, probe)
    } finally {
      await channel.call('queue.delete', { queue: probe })
      await channel.close()
    }
  } catch (error) {
    if (isFenbuError(error, 'MQ_RESOURCE_LOCKED')) return true
    if (isFenbuError(error, 'MQ_ACCESS_REFUSED')) return undefined
    throw error
  }
}

/** The ordering key of a message, if it has one. */
export function keyOf({ properties }: ReceivedMessage): string | undefined {
  const key = properties.headers?.get(HEADER.KEY)
  return typeof key === 'string' ? key : undefined
}

/**
 * The number of delayed, postponed and retried messages that will enter a queue. AMQP cannot list queues, so a retry delay
 * other than the default ones counts only if its queue is among the `listed` names.
 */
export async function countDelayed(
  client: ChannelClient,
  name: string,
  listed: readonly string[],
): Promise<number> {
  const queues: string[] = []
  // Longest delay first, so that a message that moves on meanwhile is not missed.
  for (let seconds = 0; await exists(client, delayQueueName(name, seconds)); seconds = seconds * 2 || 1)
    queues.unshift(delayQueueName(name, seconds))
  const listedDelaysMs = listed.flatMap((queue) => {
    const delayMs = Number(/\d+$/.exec(queue)?.[0])
    return retryQueuesOf(name, delayMs).includes(queue) ? [delayMs] : []
  })
  const delaysMs = new Set([...RETRY_DELAYS_MS_DEFAULT, ...POSTPONE_DELAYS_MS, ...listedDelaysMs])
  for (const delayMs of [...delaysMs].sort((a, b) => b - a))
    for (const queue of retryQueuesOf(name, delayMs)) if (await exists(client, queue)) queues.push(queue)
  let count = 0
  for (const queue of queues) count += (await measureQueue(client, queue)).ready
  return count
}

function retryQueuesOf(name: string, delayMs: number): readonly string[] {
  // Only a subscription, `<topic>:<subscriber>`, can be temporary.
  const temporary = name.includes(':') ? [temporaryRetryQueueName(name, delayMs)] : []
  return [retryQueueName(name, delayMs), ...temporary]
}

/** The number of ready messages and of consumers. A process that consumes all partitions counts once. */
export async function measureQueue(
  client: ChannelClient,
  queue: FoundQueue | string,
): Promise<{ readonly ready: number; readonly consumers: number }> {
  const queues =
    typeof queue === 'string'
      ? [queue]
      : [...queue.queues, ...(queue.isOrdered ? [membersName(queue.name), queue.name] : [])]
  const channel = await client.channel()
  const counts = await Promise.all(
    queues.map((one) => channel.call('queue.declare', { queue: one, passive: true })),
  )
  await channel.close()

  const ready = counts.reduce((sum, { messageCount }) => sum + messageCount, 0)
  const consumerCounts = counts.map(({ consumerCount }) => consumerCount)
  if (typeof queue === 'string' || !queue.isOrdered) return { ready, consumers: Math.max(...consumerCounts) }

  // Only `<queue>.members` has each process once. A process consumes a partition twice while it hands it over, and the queue
  // with the plain name while it asks for partitions. Without members, another client may still consume a partition.
  const partitions = queue.queues.length
  return { ready, consumers: consumerCounts[partitions] || Math.max(...consumerCounts.slice(0, partitions)) }
}

/** Rejects with `MQ_RESOURCE_ERROR` for a queue that exists but is unavailable, which RabbitMQ also answers with 404. */
export async function exists(client: ChannelClient, queue: string): Promise<boolean> {
  // AMQP has no longer names, and takes the empty one for the channel's last queue.
  if (queue === '' || Buffer.byteLength(queue) > 255) return false
  try {
    await measureQueue(client, queue)
    return true
  } catch (error) {
    if (!isFenbuError(error, 'MQ_NOT_FOUND')) throw error
    // The end of the text is cut off for a long name.
    if (error.message.includes('404 NOT_FOUND - no queue ')) return false
    throw mqError(
      'MQ_RESOURCE_ERROR',
      `queue ${JSON.stringify(queue)} is unavailable (${error.message}); try again when its node is running`,
    )
  }
}
