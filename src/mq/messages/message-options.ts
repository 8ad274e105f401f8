import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  isStandardSchema,
  type StandardSchema,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { FieldValue, MessageProperties } from '../../protocols/amqp/index.ts'
import type { MessageContext } from '../consuming/delivery.ts'
import { shortText } from '../options.ts'
import { jsonCodec, type MessageCodec } from './codec.ts'
import { KEY_AND_DELAY_OPTIONS, type KeyAndDelayOptions } from './key-and-delay.ts'
import { HEADER, resolveHeaders } from './message-headers.ts'

/** Options for all messages of a queue or topic. */
export interface MessageOptions<Body = unknown, Received = Body> {
  /**
   * Validates each body before it is sent and before it is handled. Any Standard Schema works, such as zod or valibot.
   * With the default codec it gets the JSON form on both sides, in which a `Date` is a string. A handler gets its output.
   */
  readonly schema?: StandardSchema<Body, Received> | StandardSchema<unknown, Received>
  /** Encoding of bodies. Default JSON. */
  readonly codec?: MessageCodec
  /** Default true: messages are persistent, and one that reaches no queue is an error. */
  readonly reliable?: boolean
  /** The AMQP `type` property. Default: the name of the queue or topic. */
  readonly type?: string
}

export interface SendOptions extends KeyAndDelayOptions {
  /** Reuse the id when you send the same message again, so that consumers can deduplicate. Default: a new id. */
  readonly messageId?: string
  /** True if the message may have been sent before, as by a program that has restarted. Its handler sees `redelivered`. */
  readonly mayBeDuplicate?: boolean
  /**
   * Headers that describe one delivery, such as `fenbu-attempt`, `x-death` and a received `CC`, are dropped, so a handler can
   * forward its own. Another `CC` or `BCC` is refused together with a delay. A header that is `undefined` is left out.
   */
  readonly headers?: Readonly<Record<string, FieldValue | undefined>>
  /** 0 to 255; takes effect in queues that have `x-max-priority`. Refused together with a key or a delay. */
  readonly priority?: number
  /** Time to live, in ms, from the end of any delay: after it no handler starts for the message. Default: unlimited. */
  readonly expiresMs?: number
  /** Time limit for the broker's confirm, in ms. Default: the client's `sendTimeoutMs`. */
  readonly timeoutMs?: number
  /** Aborts the send, with the signal's reason. A message that was already written may still arrive. */
  readonly signal?: AbortSignal
}

export interface ConsumerSize {
  /** Maximum number of handlers that run at the same time. Default 1, which preserves the order; 16 in an ordered queue. */
  readonly concurrency?: number
  /**
   * Maximum number of unacknowledged deliveries. Default `concurrency`, which is fair to other consumers; a larger
   * value is faster with quick handlers. In an ordered queue it applies to each partition, defaults to 64 and cannot be resized.
   */
  readonly prefetch?: number
}

export interface ConsumeOptions extends ConsumerSize {
  /**
   * Delay before each retry, in ms. Default `[1_000, 10_000, 60_000]`. After the last attempt the message goes to the
   * queue `<queue>.dead`; with an empty list, after the first. A handler can decide otherwise with `nonRetryable` and `retryAfter`.
   */
  readonly retryDelaysMs?: readonly number[]
  /**
   * Time limit for each call of the handler, in ms. After it the handler's signal aborts, and the attempt fails with
   * `MQ_HANDLER_TIMEOUT`. A request is then not retried. The time for which an `idempotent` handler or a `stepHandler` waits
   * for admission to its connection pool does not count. Default: none but the broker's consumer timeout.
   */
  readonly handlerTimeoutMs?: number
  /** Called for each dead-lettered message. Default: a process warning. */
  readonly onDead?: (error: unknown, message: MessageContext) => void
  /** Time limit for starting the consumer, in ms. Default: the client's `sendTimeoutMs`. */
  readonly timeoutMs?: number
  /** Aborts the start, with the signal's reason. */
  readonly signal?: AbortSignal
}

export const RETRY_DELAYS_MS_DEFAULT: readonly number[] = [1_000, 10_000, 60_000]
const RETRIES_MAX = 20
/** `prefetch-count` is a 16-bit field. */
export const PREFETCH_MAX = 0xffff
export const ORDERED_DEFAULTS: { readonly concurrency: number; readonly prefetch: number } = {
  concurrency: 16,
  prefetch: 64,
}
const SEND_OPTIONS = [
  'messageId',
  'mayBeDuplicate',
  'headers',
  'priority',
  'expiresMs',
  'timeoutMs',
  'signal',
  ...KEY_AND_DELAY_OPTIONS,
]

export interface ResolvedMessageOptions {
  readonly schema: StandardSchema | undefined
  readonly codec: MessageCodec
  readonly isReliable: boolean
  readonly type: string
}

export const MESSAGE_OPTIONS: readonly string[] = ['schema', 'codec', 'reliable', 'type']

export function resolveMessageOptions(
  where: string,
  options: MessageOptions,
  name: string,
): ResolvedMessageOptions {
  const { schema, codec = jsonCodec, reliable = true, type = name } = options
  if (schema !== undefined && !isStandardSchema(schema))
    throw invalidOption(
      where,
      'schema',
      schema,
      'a Standard Schema (version 1), such as one of zod or valibot',
    )
  if (typeof codec?.encode !== 'function' || typeof codec.decode !== 'function')
    throw invalidOption(where, 'codec', codec, '{ contentType, encode, decode }')
  if (typeof reliable !== 'boolean') throw invalidOption(where, 'reliable', reliable, 'true or false')
  return { schema, codec, isReliable: reliable, type: shortText('type', type) }
}

/** The properties of a message while they are being built. */
export type PropertiesDraft = { -readonly [Name in keyof MessageProperties]: MessageProperties[Name] }

/** Validates the send options and sets the message properties that they stand for. */
export function applySendOptions(where: string, options: SendOptions, properties: PropertiesDraft): void {
  const { messageId, headers, priority, expiresMs } = options
  checkKnownOptions(where, options, SEND_OPTIONS)
  if (messageId !== undefined) properties.messageId = shortText('messageId', messageId)
  const isRepeat = booleanOption(where, 'mayBeDuplicate', options.mayBeDuplicate, false)
  if (headers !== undefined || isRepeat) {
    const kept = resolveHeaders(where, headers === undefined ? {} : headers)
    // Not `RESENT`, with which a consumer may skip the message.
    properties.headers = isRepeat ? kept.set(HEADER.REPLAYS, 1) : kept
  }
  if (priority !== undefined) properties.priority = wholeNumberOption(where, 'priority', priority, 0, 0, 255)
  if (expiresMs !== undefined)
    properties.expiration = String(wholeNumberOption(where, 'expiresMs', expiresMs, 0, 0, TIMER_MS_MAX))
}

/** The properties of a consumer that its size depends on. */
export interface ConsumerKind {
  readonly isOrdered: boolean
  /** 1 for a consumer of single messages. */
  readonly batchSize: number
}

export function resolveConsumerSize(
  where: string,
  size: ConsumerSize,
  { isOrdered, batchSize }: ConsumerKind,
): Required<ConsumerSize> {
  const [fallback, max] = [isOrdered ? ORDERED_DEFAULTS.concurrency : 1, Math.floor(PREFETCH_MAX / batchSize)]
  const concurrency = wholeNumberOption(where, 'concurrency', size.concurrency, fallback, 1, max)
  const messages = concurrency * batchSize
  const [usual, min] = isOrdered ? [ORDERED_DEFAULTS.prefetch, 1] : [messages, messages]
  return {
    concurrency,
    prefetch: wholeNumberOption(where, 'prefetch', size.prefetch, usual, min, PREFETCH_MAX),
  }
}

export const CONSUME_OPTIONS: readonly string[] = [
  'concurrency',
  'prefetch',
  'retryDelaysMs',
  'handlerTimeoutMs',
  'onDead',
  'timeoutMs',
  'signal',
]

/** Validates the options other than the size, and returns the retry delays. */
export function resolveRetryDelays(where: string, options: ConsumeOptions): readonly number[] {
  const { retryDelaysMs = RETRY_DELAYS_MS_DEFAULT, onDead } = options
  checkKnownOptions(where, options, CONSUME_OPTIONS)
  if (!Array.isArray(retryDelaysMs) || retryDelaysMs.length > RETRIES_MAX)
    throw invalidOption(where, 'retryDelaysMs', retryDelaysMs, `a list of at most ${RETRIES_MAX} delays`)
  if (onDead !== undefined) checkFunction(where, 'onDead', onDead)
  return retryDelaysMs.map((delayMs, at) =>
    wholeNumberOption(where, `retryDelaysMs[${at}]`, delayMs, 0, 1, TIMER_MS_MAX),
  )
}
