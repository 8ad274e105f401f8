import { FenbuError } from '../../../../platform/base/index.ts'
import type { FieldValue } from '../../../../protocols/amqp/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'
import type { Backlog } from '../backlog/backlog.ts'
import { envelopeOf, rewrittenMessage } from '../message-writer.ts'
import type { QueueDeclaration } from './queue-declaration.ts'
import { QUEUE_SETTINGS_DEFAULTS, type QueueSettings } from './queue-settings.ts'

/** Longest TTL of a message or a queue: ten years, as in RabbitMQ. */
export const DURATION_MS_MAX = 315_360_000_000
const SHORT_STRING_BYTES_MAX = 255

/** One argument of `queue.declare`. */
interface QueueArgument {
  readonly name: string
  /**
   * Applies the value to the settings. Throws `MQ_PRECONDITION_FAILED` if it is invalid, in general or for this queue.
   */
  read(value: FieldValue, settings: QueueSettings, queue: QueueDeclaration): void
}

/** The queue arguments that are validated, and compared in a redeclaration. Others, except `x-consumer-timeout`, have no effect. */
export const QUEUE_ARGUMENTS: readonly QueueArgument[] = [
  // Message TTL, in ms. An expired message is dropped, or dead-lettered as `expired`.
  {
    name: 'x-message-ttl',
    read(value, settings) {
      settings.messageTtlMs = wholeNumber(this.name, value, 0, DURATION_MS_MAX)
    },
  },
  // Queue TTL: the queue is deleted after this many ms without consumers, `basic.get` or redeclaration.
  {
    name: 'x-expires',
    read(value, settings) {
      settings.expiresMs = wholeNumber(this.name, value, 1, DURATION_MS_MAX)
    },
  },
  // Maximum number of ready messages. `x-overflow` determines what happens beyond it.
  {
    name: 'x-max-length',
    read(value, settings) {
      const max = wholeNumber(this.name, value, 0, Number.MAX_SAFE_INTEGER)
      settings.limits = [...settings.limits, (messages) => messages > max]
    },
  },
  // Maximum total body size of the ready messages.
  {
    name: 'x-max-length-bytes',
    read(value, settings) {
      const max = wholeNumber(this.name, value, 0, Number.MAX_SAFE_INTEGER)
      settings.limits = [...settings.limits, (_messages, bodyBytes) => bodyBytes > max]
      settings.countsBytes = true
    },
  },
  // The behaviour of a full queue: drop its oldest messages, reject new ones, or reject and dead-letter them.
  {
    name: 'x-overflow',
    read(value, settings) {
      if (value !== 'drop-head' && value !== 'reject-publish' && value !== 'reject-publish-dlx')
        throw invalidArgument(this.name, value, 'drop-head, reject-publish, reject-publish-dlx')
      settings.refusesExcess = value !== 'drop-head'
      settings.deadLettersRefused = value === 'reject-publish-dlx'
    },
  },
  // The exchange for rejected, expired and overflowing messages. The empty name is the default exchange.
  {
    name: 'x-dead-letter-exchange',
    read(value, settings) {
      settings.deadLetterExchange = shortText(this.name, value)
    },
  },
  // The routing key for dead letters, instead of their original one.
  {
    name: 'x-dead-letter-routing-key',
    read(value, settings, { args }) {
      settings.deadLetterRoutingKey = shortText(this.name, value)
      if (!args.has('x-dead-letter-exchange'))
        throw new InvalidArgument(this.name, 'it needs x-dead-letter-exchange')
    },
  },
  // With `at-least-once`, a dead letter enters its target queue even if that is full and rejects publishes.
  {
    name: 'x-dead-letter-strategy',
    read(value, settings) {
      if (value !== 'at-most-once' && value !== 'at-least-once')
        throw invalidArgument(this.name, value, 'at-most-once, at-least-once')
      settings.deadLettersAtLeastOnce = value === 'at-least-once'
    },
  },
  // The highest priority level. Messages are delivered in strict priority order.
  {
    name: 'x-max-priority',
    read(value, settings) {
      settings.maxPriority = wholeNumber(this.name, value, 0, 255)
    },
  },
  // One consumer receives all messages in order. The next one takes over when it is cancelled.
  {
    name: 'x-single-active-consumer',
    read(value, settings) {
      if (typeof value !== 'boolean') throw invalidArgument(this.name, value, 'true or false')
      settings.isSingleActiveConsumer = value
    },
  },
  // Maximum number of requeues per message, after which it is dead-lettered as `delivery_limit`. Negative for no limit.
  {
    name: 'x-delivery-limit',
    read(value, settings) {
      const limit = wholeNumber(this.name, value, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
      if (limit >= 0) settings.deliveryLimit = limit
      settings.countsDeliveries = true
      if (limit >= 0) settings.beforeDelivery = addDeliveryCountOrZero
    },
  },
  // Durable queues are equally safe with either type. A `quorum` queue adds `x-delivery-count` to requeued messages.
  // Streams are not supported.
  {
    name: 'x-queue-type',
    read(value, settings, { name, isDurable, isExclusive }) {
      if (value === 'classic') return
      if (value === 'stream')
        throw mqError('MQ_NOT_IMPLEMENTED', 'x-queue-type stream is not supported; use classic or quorum')
      if (value !== 'quorum') throw invalidArgument(this.name, value, 'classic, quorum')
      if (!isDurable || isExclusive)
        throw mqError('MQ_PRECONDITION_FAILED', `quorum queue '${name}' must be durable and not exclusive`)
      settings.type = 'quorum'
      settings.countsDeliveries = true
      settings.beforeDelivery ??= addDeliveryCount
    },
  },
  // Accepted but without effect: every queue pages to disk when memory is short.
  {
    name: 'x-queue-mode',
    read(value) {
      if (value !== 'default' && value !== 'lazy') throw invalidArgument(this.name, value, 'default, lazy')
    },
  },
]

/** The refusal of a queue argument. A policy reports the same `problem` under its own key. */
export class InvalidArgument extends FenbuError<'MQ_PRECONDITION_FAILED'> {
  readonly problem: string

  constructor(name: string, problem: string) {
    super('MQ_PRECONDITION_FAILED', 'not-executed', `invalid arg '${name}': ${problem}`)
    this.problem = problem
  }
}

/** Converts a declaration's arguments to settings. Throws `MQ_PRECONDITION_FAILED` for invalid ones. */
export function readQueueSettings(queue: QueueDeclaration): Readonly<QueueSettings> {
  const settings = { ...QUEUE_SETTINGS_DEFAULTS }
  for (const argument of QUEUE_ARGUMENTS) {
    const value = queue.args.get(argument.name)
    if (value !== undefined) argument.read(value, settings, queue)
  }
  settings.consumerTimeoutMs = consumerTimeoutOf(queue.args.get('x-consumer-timeout'))
  return settings
}

/** An invalid value is ignored: RabbitMQ 4.2 accepts any, and so a stored queue may have one. */
function consumerTimeoutOf(value: FieldValue | undefined): number | undefined {
  const ms = typeof value === 'bigint' ? Number(value) : value
  if (typeof ms !== 'number' || !Number.isInteger(ms) || ms < 0) return undefined
  return Math.min(ms, DURATION_MS_MAX)
}

/** Replaces a requeued message with a copy that has the `x-delivery-count` header. */
function addDeliveryCount(backlog: Backlog): void {
  if (backlog.deliveryCountOf(backlog.sequence) > 0) addDeliveryCountOrZero(backlog)
}

/** A crash marks the whole backlog as redelivered. The count 0 tells a consumer that none of the limit is used. */
function addDeliveryCountOrZero(backlog: Backlog): void {
  const times = backlog.deliveryCountOf(backlog.sequence)
  if (times === 0 && !backlog.isRedelivered) return
  const { bytes, start } = backlog
  const headers = new Map([['x-delivery-count', times]])
  backlog.bytes = rewrittenMessage(bytes, start, envelopeOf(bytes, start), { headers })
  backlog.start = 0
}

function invalidArgument(name: string, value: FieldValue, allowed: string): FenbuError {
  const shown = typeof value === 'object' ? 'a value of another type' : `'${String(value)}'`
  return new InvalidArgument(name, `${shown}; allowed: ${allowed}`)
}

function wholeNumber(name: string, value: FieldValue, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max)
    throw invalidArgument(name, value, `an integer from ${min} to ${max}`)
  return value
}

/** Validates an exchange name or routing key, which must fit the short string of a message. */
function shortText(name: string, value: FieldValue): string {
  if (typeof value !== 'string' || new TextEncoder().encode(value).length > SHORT_STRING_BYTES_MAX)
    throw invalidArgument(name, value, `a string of up to ${SHORT_STRING_BYTES_MAX} bytes`)
  return value
}
