import { isFenbuError, shownError, sleep, withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { FieldValue, MessageProperties } from '../../protocols/amqp/index.ts'
import { EMPTY_TABLE, mqError, withWireTypes } from '../../protocols/amqp/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import { UNBUFFERED_ACKS_MAX } from '../consuming/acknowledgements.ts'
import { originHeaders } from '../messages/message-headers.ts'
import type { ChannelClient } from './channel-client.ts'
import { isPartition, keyOf, measureQueue } from './find.ts'

type Fetched = ReceivedMessage<'basic.get-ok'>
export type Read = ReceivedMessage<'basic.get-ok' | 'basic.deliver'>

/** Half of RabbitMQ 4's default delivery limit. */
const DELIVERY_COUNT_MAX = 10
/** Headers that would route a copy to other queues or carry the old count along. */
const DROPPED_HEADERS = ['CC', 'BCC', 'x-delivery-count', 'x-acquired-count']
/** Most messages that are read beyond the shown ones to keep the order of their keys. */
const READ_ON_MAX = 10_000
/** Longest wait for the broker to requeue a batch, and the interval of the checks, in ms. */
const REQUEUE_MS_MAX = 5_000
const REQUEUE_POLL_MS = 5

interface GetOptions {
  readonly count: number
  readonly remove: boolean
  /** Size of the bodies after which no further message is shown. Default: no limit. */
  readonly bytesMax?: number
  /** Longest wait for the confirm of a copy, in ms. Default: no limit. */
  readonly confirmMs?: number
}

interface GetResult {
  /** Number of messages that had to be moved to the tail of the queue. */
  readonly moved: number
  /** True if the order of a key could not be ensured. */
  readonly mayBeReordered: boolean
}

/**
 * Passes the next messages of a queue to `show`, and then removes them or puts them back.
 *
 * AMQP cannot peek: every read is a delivery, and a quorum queue drops a message at its delivery limit. Messages near
 * that limit are therefore replaced by confirmed copies, whose count starts again.
 *
 * Messages with a key keep their order. RabbitMQ's quorum queues put a returned message behind those that were returned
 * earlier, so all of these are read and returned too. If a message has to move to the tail, the whole queue follows.
 */
export async function getMessages(
  client: ChannelClient,
  queue: string,
  { count, remove, bytesMax = Number.POSITIVE_INFINITY, confirmMs }: GetOptions,
  show: (body: Uint8Array, message: Fetched) => void,
): Promise<GetResult> {
  const channel = await client.channel()
  const ack = ({ method }: Fetched): void =>
    channel.send('basic.ack', { deliveryTag: method.fields.deliveryTag })
  const held: Fetched[] = []
  for (let left = count, bytes = 0; left > 0 && bytes < bytesMax; left--) {
    const message = await channel.get(queue)
    if (message === undefined) break
    bytes += message.body.length
    show(message.body, message)
    if (remove) ack(message)
    else held.push(message)
  }
  /** Holds at most `limit` further messages while the last one meets the condition. False if the limit has ended that. */
  const readOn = async (limit: number, goesOn: (last: Fetched) => boolean): Promise<boolean> => {
    for (let read = 0; held.at(-1)!.method.fields.messageCount > 0 && goesOn(held.at(-1)!); read++) {
      if (read === limit) return false
      const message = await channel.get(queue)
      if (message === undefined) break
      held.push(message)
    }
    return true
  }
  const safeCount = held.some(wasReturned) ? await safeDeliveryCount(client, queue) : DELIVERY_COUNT_MAX
  const keepsOrder = Number.isFinite(safeCount) && held.some((message) => keyOf(message) !== undefined)
  let isInOrder = !keepsOrder || (await readOn(READ_ON_MAX, wasReturned))
  let moved = held.some((message) => deliveryCountOf(message) >= safeCount) ? held.filter(wasReturned) : []
  if (keepsOrder && moved.length > 0) {
    const { messageCount } = held.at(-1)!.method.fields
    isInOrder &&= messageCount <= READ_ON_MAX && (await readOn(messageCount, () => true))
    moved = held
  }
  if (moved.length > 0) await republish(client, queue, moved, ack, confirmMs)
  else if (keepsOrder && !(await requeueInOrder(client, channel, queue, held))) isInOrder = false
  // The broker requeues whatever is unacknowledged.
  await channel.close()
  return { moved: moved.length, mayBeReordered: !isInOrder }
}

/**
 * To a quorum queue each `basic.get` is a consumer of its own. RabbitMQ requeues their messages in no particular order when
 * the channel closes, or when it has to buffer the `basic.nack`s. False if the order could not be ensured.
 */
async function requeueInOrder(
  client: ChannelClient,
  channel: Channel,
  queue: string,
  held: readonly Fetched[],
): Promise<boolean> {
  // A quorum queue of RabbitMQ 3 can put a nacked message behind all others, so the close of the channel returns them.
  if (client.status.broker?.startsWith('RabbitMQ 3.'))
    return held.length === 1 || !held.some(({ properties }) => properties.headers?.has('x-delivery-count'))
  const { messageCount } = held.at(-1)!.method.fields
  for (const [requeued, { method }] of held.entries()) {
    const isBatchEnd = requeued > 0 && requeued % UNBUFFERED_ACKS_MAX === 0
    if (isBatchEnd && !(await reachesLength(client, queue, messageCount + requeued))) return false
    channel.send('basic.nack', { deliveryTag: method.fields.deliveryTag, requeue: true })
  }
  return true
}

/**
 * False also if consumers take the messages, or if the user may not declare the queue. The consumer count cannot end the wait
 * early, because it includes each held `basic.get`.
 */
async function reachesLength(client: ChannelClient, queue: string, length: number): Promise<boolean> {
  for (const untilMs = performance.now() + REQUEUE_MS_MAX; ; await sleep(nodeTimers, REQUEUE_POLL_MS)) {
    const isLast = performance.now() > untilMs
    const measured = await measureQueue(client, queue).catch((error: unknown) => {
      if (!isFenbuError(error, 'MQ_ACCESS_REFUSED')) throw error
    })
    if (measured && measured.ready >= length) return true
    if (!measured || isLast) return false
  }
}

function wasReturned(message: Fetched): boolean {
  return deliveryCountOf(message) > 0
}

export function deliveryCountOf({ method, properties }: Read): number {
  const count = properties.headers?.get('x-delivery-count')
  return method.fields.redelivered && typeof count === 'number' ? count : 0
}

/**
 * The delivery count from which a message of a quorum queue must be replaced. AMQP does not reveal a queue's arguments. Unless a
 * declare proves that it has no others, any delivery may be the last. A partition has no limit, and a copy would break its order.
 */
export async function safeDeliveryCount(client: ChannelClient, queue: string): Promise<number> {
  if (await isPartition(client, queue)) return Number.POSITIVE_INFINITY
  const channel = await client.channel()
  const plainQuorum = new Map([['x-queue-type', 'quorum']])
  return await channel.call('queue.declare', { queue, durable: true, arguments: plainQuorum }).then(
    () => DELIVERY_COUNT_MAX,
    () => 1,
  )
}

/** The properties of a copy for the tail of the same queue. */
export function requeuedProperties(message: Read): MessageProperties {
  const { userId: _user, headers: given = EMPTY_TABLE, ...properties } = message.properties
  const headers = new Map<string, FieldValue>([
    ...originHeaders(message, message.method.fields.routingKey),
    ...[...withWireTypes(given)].filter(([name]) => !DROPPED_HEADERS.includes(name)),
    ['fenbu-requeued', true],
  ])
  return { ...properties, headers }
}

/** One at a time, so that an interruption duplicates at most one message. */
async function republish(
  client: ChannelClient,
  queue: string,
  messages: readonly Fetched[],
  ack: (message: Fetched) => void,
  confirmMs: number | undefined,
): Promise<void> {
  let settle = (_problem?: string): void => {}
  const channel = await client.channel({
    returned: () => settle('the queue no longer exists'),
    confirmed: (_tag, _multiple, isAck) => settle(isAck ? undefined : 'the broker nacked the copy'),
    closed: (reason) => settle(shownError(reason)),
  })
  await channel.call('confirm.select')
  const timedOut = (): string => `no confirm within ${confirmMs} ms, as during a resource alarm`
  for (const message of messages) {
    const settled = new Promise<string | undefined>((resolve) => {
      settle = resolve
      channel.publish(
        { exchange: '', routingKey: queue, mandatory: true },
        message.body,
        requeuedProperties(message),
      )
    })
    const problem = await (confirmMs ? withTimeout(nodeTimers, confirmMs, settled, timedOut) : settled)
    if (problem !== undefined)
      throw mqError(
        'MQ_RESOURCE_ERROR',
        `queue ${JSON.stringify(queue)}: a message near the delivery limit could not be republished (${problem}); reading it again may make the broker drop it`,
      )
    ack(message)
  }
}
