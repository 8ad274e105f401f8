// Refusals that only the broker's text tells apart, because they share their reply code with others.
import { isFenbuError } from '../../platform/base/index.ts'

/** The texts of RabbitMQ's `rabbit_amqqueue:absent/2`. */
const UNAVAILABLE =
  /failed to perform operation on|home node .* of durable|is stopped by supervisor|has crashed/

/** The settings that limit the number of queues, by the text of their refusal. */
const QUEUE_LIMITS: ReadonlyMap<string, string> = new Map([
  ['queue limit in vhost', 'max-queues'],
  ['queue limit in cluster', 'cluster_queue_limit'],
  ['queues, exchanges and bindings (maxObjects', 'maxObjects'],
])

/** True if the queue exists, but its node or its process is down. */
export function isUnavailable(error: unknown): boolean {
  return isFenbuError(error, 'MQ_NOT_FOUND') && UNAVAILABLE.test(error.message)
}

/** The name of the broker's setting, if the broker has refused a queue because it has too many. */
export function queueLimitOf(error: unknown): string | undefined {
  if (!isFenbuError(error, 'MQ_PRECONDITION_FAILED')) return undefined
  return [...QUEUE_LIMITS].find(([text]) => error.message.includes(text))?.[1]
}

/** True if RabbitMQ has closed a connection for the channel limit of its user or node. */
export function isChannelLimit(error: unknown): boolean {
  return isFenbuError(error, 'MQ_NOT_ALLOWED') && error.message.includes('number of channels opened')
}

/** The type of the existing queue, if a declaration was refused for its type. */
export function conflictingQueueType(error: unknown): string | undefined {
  if (!isFenbuError(error, 'MQ_PRECONDITION_FAILED')) return undefined
  if (!error.message.includes("inequivalent arg 'x-queue-type'")) return undefined
  // A classic queue from an older RabbitMQ has no such argument: "current is none".
  return /current is [^']*'(\w+)'/.exec(error.message)?.[1] ?? 'classic'
}
