import type { QueueType } from '../accounts.ts'
import type { QueueDeclaration } from './queue-declaration.ts'

/**
 * Gives a declaration without a type the default type of its virtual host, or returns it unchanged. As in RabbitMQ, a queue
 * whose flags no quorum queue can have stays classic.
 */
export function withDefaultQueueType(queue: QueueDeclaration, type: QueueType): QueueDeclaration {
  const { args, isDurable, isExclusive, isAutoDelete } = queue
  if (type === 'classic' || args.has('x-queue-type') || !isDurable || isExclusive || isAutoDelete)
    return queue
  return { ...queue, args: new Map([...args, ['x-queue-type', type]]) }
}
