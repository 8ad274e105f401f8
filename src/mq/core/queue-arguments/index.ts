import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import { deadLetterExchange } from './dead-letter-exchange.ts'
import { deadLetterRoutingKey } from './dead-letter-routing-key.ts'
import { deadLetterStrategy } from './dead-letter-strategy.ts'
import { deliveryLimit } from './delivery-limit.ts'
import { expires } from './expires.ts'
import { maxLength } from './max-length.ts'
import { maxLengthBytes } from './max-length-bytes.ts'
import { maxPriority } from './max-priority.ts'
import { messageTtl } from './message-ttl.ts'
import { overflow } from './overflow.ts'
import { QUEUE_SETTINGS_DEFAULTS, type QueueArgument, type QueueSettings } from './queue-argument.ts'
import { queueMode } from './queue-mode.ts'
import { queueType } from './queue-type.ts'
import { singleActiveConsumer } from './single-active-consumer.ts'

/** The supported queue arguments. Others are stored but have no effect. */
export const QUEUE_ARGUMENTS: readonly QueueArgument[] = [
  messageTtl,
  expires,
  maxLength,
  maxLengthBytes,
  overflow,
  deadLetterExchange,
  deadLetterRoutingKey,
  deadLetterStrategy,
  maxPriority,
  singleActiveConsumer,
  deliveryLimit,
  queueType,
  queueMode,
]

/** Converts a declaration's arguments to settings. Throws `MQ_PRECONDITION_FAILED` for invalid ones. */
export function readQueueSettings(queue: QueueDeclaration): Readonly<QueueSettings> {
  const settings = { ...QUEUE_SETTINGS_DEFAULTS }
  for (const argument of QUEUE_ARGUMENTS) {
    const value = queue.args.get(argument.name)
    if (value !== undefined) argument.read(value, settings, queue)
  }
  return settings
}
