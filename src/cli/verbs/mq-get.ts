import { shownError } from '../../base/index.ts'
import { EMPTY_TABLE, mqError, withWireTypes } from '../../mq/core/index.ts'
import type { FieldValue, MessageProperties, MqClient, ReceivedMessage } from '../../mq/index.ts'
import { isPartition } from './mq-queues.ts'

type Fetched = ReceivedMessage<'basic.get-ok'>
type Read = ReceivedMessage<'basic.get-ok' | 'basic.deliver'>

/** Half of RabbitMQ 4's default delivery limit. */
const DELIVERY_COUNT_MAX = 10
/** Headers that would route a copy to other queues or carry the old count along. */
const DROPPED_HEADERS = ['CC', 'BCC', 'x-delivery-count', 'x-acquired-count']

/**
 * Passes the next messages of a queue to `show`, and then removes them or puts them back. Resolves with the number of
 * messages that had to be moved to the tail of the queue.
 *
 * AMQP cannot peek: every read is a delivery, and a quorum queue drops a message at its delivery limit. Messages near
 * that limit are therefore replaced by confirmed copies, whose count starts again.
 */
export async function getMessages(
  client: MqClient,
  queue: string,
  { count, remove }: { readonly count: number; readonly remove: boolean },
  show: (body: Uint8Array) => void,
): Promise<number> {
  const channel = await client.channel()
  const ack = ({ method }: Fetched): void =>
    channel.send('basic.ack', { deliveryTag: method.fields.deliveryTag })
  const counted: Fetched[] = []
  for (let left = count; left > 0; left--) {
    const message = await channel.get(queue)
    if (message === undefined) break
    show(message.body)
    if (remove) ack(message)
    else if (deliveryCountOf(message) > 0) counted.push(message)
  }
  const moved = (await isNearLimit(client, queue, counted)) ? counted : []
  if (moved.length > 0) await republish(client, queue, moved, ack)
  // The broker requeues whatever is unacknowledged.
  await channel.close()
  return moved.length
}

export function deliveryCountOf({ method, properties }: Read): number {
  const count = properties.headers?.get('x-delivery-count')
  return method.fields.redelivered && typeof count === 'number' ? count : 0
}

async function isNearLimit(client: MqClient, queue: string, counted: readonly Fetched[]): Promise<boolean> {
  if (counted.length === 0) return false
  const safeCount = await safeDeliveryCount(client, queue)
  return counted.some((message) => deliveryCountOf(message) >= safeCount)
}

/**
 * The delivery count from which a message of a quorum queue must be replaced. AMQP does not reveal a queue's arguments. Unless a
 * declare proves that it has no others, any delivery may be the last. A partition has no limit, and a copy would break its order.
 */
export async function safeDeliveryCount(client: MqClient, queue: string): Promise<number> {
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
    ['fenbu-routing-key', message.method.fields.routingKey],
    ...[...withWireTypes(given)].filter(([name]) => !DROPPED_HEADERS.includes(name)),
    ['fenbu-requeued', true],
  ])
  return { ...properties, headers }
}

/** One at a time, so that an interruption duplicates at most one message. */
async function republish(
  client: MqClient,
  queue: string,
  messages: readonly Fetched[],
  ack: (message: Fetched) => void,
): Promise<void> {
  let settle = (_problem?: string): void => {}
  const channel = await client.channel({
    returned: () => settle('the queue no longer exists'),
    confirmed: (_tag, _multiple, isAck) => settle(isAck ? undefined : 'the broker nacked the copy'),
    closed: (reason) => settle(shownError(reason)),
  })
  await channel.call('confirm.select')
  for (const message of messages) {
    const problem = await new Promise<string | undefined>((resolve) => {
      settle = resolve
      channel.publish(
        { exchange: '', routingKey: queue, mandatory: true },
        message.body,
        requeuedProperties(message),
      )
    })
    if (problem !== undefined)
      throw mqError(
        'MQ_RESOURCE_ERROR',
        `queue ${JSON.stringify(queue)}: a message near the delivery limit could not be republished (${problem}); reading it again may make the broker drop it`,
      )
    ack(message)
  }
}
