import {
  type FieldTable,
  type FieldValue,
  isFloatField,
  isSameValue,
} from '../../../../protocols/amqp/index.ts'
import type { Queue } from '../queue/queue.ts'
import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import type { QueueSettings } from '../queue/queue-settings.ts'
import type { Strictness } from '../strictness.ts'
import type { Channel } from './channel.ts'

// Checks that RabbitMQ 4.2 applies to queues and consumers beyond what this broker needs. They run on client requests only,
// never on log replay, so a stored queue that violates them still opens.

interface ArgumentRule {
  /** The only queue type that takes the argument. Default: both classic and quorum. */
  readonly only?: 'classic' | 'quorum' | 'stream'
  readonly accepts?: (value: FieldValue) => boolean
  /** The value must have one of the integer field types. */
  readonly isInteger?: true
}

const NOT_AN_INTEGER = 'expected an integer, got a floating-point number'

const atLeast = (min: number): ArgumentRule => ({
  isInteger: true,
  accepts: (value) => (typeof value === 'number' || typeof value === 'bigint') && value >= min,
})

const oneOf = (...values: readonly FieldValue[]): ArgumentRule => ({
  accepts: (value) => values.includes(value),
})

const ARGUMENT_RULES: ReadonlyMap<string, ArgumentRule> = new Map<string, ArgumentRule>([
  ['x-message-ttl', atLeast(0)],
  ['x-expires', atLeast(1)],
  ['x-max-length', atLeast(0)],
  ['x-max-length-bytes', atLeast(0)],
  ['x-queue-leader-locator', oneOf('client-local', 'balanced', 'random', 'least-leaders', 'min-masters')],
  ['x-max-priority', { only: 'classic', ...atLeast(0) }],
  ['x-queue-mode', { only: 'classic' }],
  ['x-queue-version', { only: 'classic', isInteger: true, ...oneOf(1, 2) }],
  ['x-queue-master-locator', { only: 'classic' }],
  ['x-delivery-limit', { only: 'quorum' }],
  ['x-dead-letter-strategy', { only: 'quorum' }],
  ['x-max-in-memory-length', { only: 'quorum', ...atLeast(0) }],
  ['x-max-in-memory-bytes', { only: 'quorum', ...atLeast(0) }],
  ['x-quorum-initial-group-size', { only: 'quorum', ...atLeast(1) }],
  ['x-max-age', { only: 'stream' }],
  ['x-stream-max-segment-size-bytes', { only: 'stream' }],
  ['x-initial-cluster-size', { only: 'stream' }],
])

/** Checks the declaration of a queue that does not exist yet. */
export function checkNewQueue(
  strictness: Strictness,
  { name, args, isAutoDelete }: QueueDeclaration,
  type: QueueSettings['type'],
  isServerNamed: boolean,
): void {
  if (type === 'quorum' && isAutoDelete)
    strictness.violated('quorum auto-delete', `invalid property 'auto-delete' for quorum queue '${name}'`)
  if (type === 'quorum' && isServerNamed)
    strictness.violated('quorum server-named', 'a quorum queue cannot be server-named; give it a name')
  for (const [key, { only = type, accepts, isInteger }] of ARGUMENT_RULES) {
    const value = args.get(key)
    if (value === undefined) continue
    const invalid = `invalid arg '${key}' for ${type} queue '${name}'`
    if (only !== type) strictness.violated(`${key} queue type`, `${invalid}: only ${only} queues take it`)
    else if (isInteger && isFloatField(args, key))
      strictness.violated(`${key} value`, `${invalid}: ${NOT_AN_INTEGER}`)
    else if (accepts?.(value) === false) strictness.violated(`${key} value`, `${invalid}: unsupported value`)
  }
}

/** Checks a redeclaration for differences that matter only to RabbitMQ: field types, and arguments that have no effect here. */
export function checkRedeclaredQueue(strictness: Strictness, queue: Queue, args: FieldTable): void {
  const { type } = queue.settings
  for (const [key, { only = type, isInteger }] of ARGUMENT_RULES) {
    if (only !== type) continue
    if (isInteger && isFloatField(args, key))
      strictness.violated(`${key} value`, `invalid arg '${key}' for queue '${queue.name}': ${NOT_AN_INTEGER}`)
    else if (!isSameValue(args.get(key), queue.args.get(key)))
      strictness.violated(`${key} equivalence`, `inequivalent arg '${key}' for queue '${queue.name}'`)
  }
}

/** Checks `basic.consume`. */
export function checkConsumer(channel: Channel, queue: Queue, isExclusive: boolean, args: FieldTable): void {
  const { strictness } = channel.broker
  const { name, settings } = queue
  if (args.get('x-priority') === null || isFloatField(args, 'x-priority'))
    strictness.violated('x-priority', `invalid arg 'x-priority' for queue '${name}': expected an integer`)
  if (args.has('x-stream-offset'))
    strictness.violated(
      'x-stream-offset',
      `invalid arg 'x-stream-offset' for queue '${name}': only streams take it`,
    )
  if (settings.type === 'quorum' && channel.sharedPrefetch > 0)
    strictness.violated(
      'quorum global qos',
      `quorum queue '${name}' does not support global qos; use a per-consumer prefetch`,
      'MQ_NOT_IMPLEMENTED',
    )
  if (settings.type === 'classic' && settings.isSingleActiveConsumer && isExclusive)
    strictness.violated(
      'exclusive single active consumer',
      `queue '${name}' has a single active consumer and takes no exclusive one`,
      'MQ_ACCESS_REFUSED',
    )
}

/** Checks `basic.get`. */
export function checkGet(strictness: Strictness, { name, settings }: Queue): void {
  if (settings.type === 'quorum' && settings.isSingleActiveConsumer)
    strictness.violated(
      'get single active consumer',
      `basic.get is not supported by quorum queue '${name}', which has a single active consumer`,
      'MQ_RESOURCE_LOCKED',
    )
}
