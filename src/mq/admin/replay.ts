import type { MessageProperties } from '../../protocols/amqp/index.ts'
import { EMPTY_TABLE, withWireTypes } from '../../protocols/amqp/index.ts'
import { mqClientError } from '../errors.ts'
import { ATTEMPT_HEADERS, BROKER_HEADERS, HEADER, originHeaders } from '../messages/message-headers.ts'
import { partitionOf } from '../topology/partitions.ts'
import type { ChannelClient } from './channel-client.ts'
import { DEAD, deathOf } from './deaths.ts'
import { exists, type FoundQueue, findOrigin, findQueue, keyOf } from './find.ts'
import type { Delivered } from './reader.ts'
import type { TransferPlan, TransferRoute } from './transfer/plan.ts'

/** Headers that describe a failure or a delay that has passed. */
const FAILURE_HEADERS: readonly string[] = [...ATTEMPT_HEADERS, HEADER.ERROR, HEADER.QUEUE, HEADER.DUE_AT]

/**
 * The route of a queue's dead letters back to the queues that they came from. `name` may also be that of the dead-letter queue.
 * Undefined if the queue has never had a dead letter.
 */
export async function replayRoute(
  source: ChannelClient,
  target: ChannelClient,
  name: string,
): Promise<TransferRoute | undefined> {
  const queue = name.endsWith(DEAD) ? name.slice(0, -DEAD.length) : name
  const origins = new Map<string, FoundQueue>()
  const copyOf: TransferPlan['copyOf'] = async (message) => {
    const { origin = queue, routingKey } = deathOf(message)
    if (!origins.has(origin)) origins.set(origin, await findOrigin(target, origin))
    const isKept = (header: string): boolean =>
      !BROKER_HEADERS.test(header) && !FAILURE_HEADERS.includes(header)
    const { expiration: _expiration, ...properties } = copiedProperties(message, isKept, routingKey, true)
    return { queue: queueFor(origins.get(origin)!, message), properties }
  }
  const from = await findDeadLetterQueue(source, queue)
  return from && { source, target, from, copyOf }
}

/** Undefined before the first dead letter, which creates that queue. Rejects with `MQ_NOT_FOUND` if `queue` is missing too. */
export async function findDeadLetterQueue(
  client: ChannelClient,
  queue: string,
): Promise<FoundQueue | undefined> {
  if (!(await exists(client, queue + DEAD)) && (await exists(client, queue))) return undefined
  return await findQueue(client, queue + DEAD)
}

/**
 * Drops `userId`, which the broker checks against our login. `mayBeHandled` makes consumers see the copy as redelivered, and
 * keeps them from taking it for a duplicate of the attempt that they have finished.
 */
export function copiedProperties(
  message: Delivered,
  isKept: (header: string) => boolean,
  routingKey: string,
  mayBeHandled: boolean,
): MessageProperties {
  if (message.undecodable)
    throw mqClientError(
      'MQ_MESSAGE_REFUSED',
      'the properties of a message cannot be decoded; remove it with fenbu mq get --remove, or skip it with a filter',
    )
  const { userId: _user, headers: given = EMPTY_TABLE, ...properties } = message.properties
  const headers = new Map([
    ...[...withWireTypes(given)].filter(([name]) => isKept(name)),
    ...originHeaders(message, routingKey),
  ])
  if (mayBeHandled) headers.set(HEADER.REPLAYS, (Number(given.get(HEADER.REPLAYS)) || 0) + 1)
  return { ...properties, headers }
}

export function queueFor({ queues }: FoundQueue, message: Delivered): string {
  const key = keyOf(message)
  return queues[key === undefined ? 0 : partitionOf(key, queues.length)]!
}
