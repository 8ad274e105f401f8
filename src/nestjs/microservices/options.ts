import type { Deserializer, Serializer } from '@nestjs/microservices'
import type { ConsumeOptions, MqClientOptions, QueueOptions } from '../../mq/index.ts'
import { CONSUME_OPTIONS, PREFETCH_MAX } from '../../mq/internal.ts'
import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  checkOptions,
  invalidOption,
  optionError,
} from '../../platform/base/index.ts'

/** The options of the queue must agree with the `queueOptions` of the clients, which declare it too. */
export interface FenbuTransportOptions
  extends Pick<
      QueueOptions,
      | 'durable'
      | 'arguments'
      | 'declare'
      | 'bindings'
      | 'replicated'
      | 'maxLength'
      | 'whenFull'
      | 'keepExpired'
    >,
    ConsumeOptions {
  /** The broker: `amqp://…`, `amqps://…` or `fenbu://…`. */
  readonly url: string | URL
  /** The name of the queue that the clients send to. */
  readonly queue: string
  /**
   * Maximum number of unacknowledged messages that are handled at the same time. Default 100, or `prefetch` if that is less. If too small,
   * services that call themselves or each other deadlock. `Infinity` corresponds to the default of
   * `Transport.RMQ`, and means `prefetch` or else 65,535, AMQP's largest prefetch count.
   */
  readonly concurrency?: number
  /**
   * With false, an event whose handler has returned stays unacknowledged until `ack`, `nack` or `reject` is called. Default true:
   * it is acknowledged when its handler returns.
   */
  readonly noAck?: boolean
  /**
   * Delay before each retry of a failed event, in ms. Default `[1_000, 10_000, 60_000]`. After the last attempt the event goes to
   * `<queue>.dead`. A handler skips the retries with `nack(message, false, false)`.
   */
  readonly retryDelaysMs?: readonly number[]
  /**
   * Time limit for a handler and its Observable, in ms. After it an unacknowledged event is retried, and a request gets an error.
   * The Observable is unsubscribed once it has emitted. Default: none but the broker's consumer timeout.
   */
  readonly handlerTimeoutMs?: number
  /** Converts each reply, as in `Transport.RMQ`. */
  readonly serializer?: Serializer
  /** Converts each message to `{ pattern, data, id }`, as in `Transport.RMQ`. */
  readonly deserializer?: Deserializer
  /** Options of the connection, such as `tls` and `drainTimeoutMs`. */
  readonly mq?: MqClientOptions
}

export interface ResolvedTransportOptions {
  /** Prefix of error messages. */
  readonly where: string
  readonly queue: string
  readonly queueOptions: QueueOptions
  readonly consumeOptions: ConsumeOptions & { readonly concurrency: number }
  /** True for `concurrency: Infinity`. */
  readonly isUnlimited: boolean
  readonly waitsForAck: boolean
}

/** The options with the serializer and deserializer, which default to those of the installed Nest. */
export interface DispatchOptions extends ResolvedTransportOptions {
  readonly serializer: Serializer
  readonly deserializer: Deserializer
}

export const WHERE = 'FenbuTransport'
const CONCURRENCY_DEFAULT = 100
const QUEUE_OPTIONS = [
  'durable',
  'arguments',
  'declare',
  'bindings',
  'replicated',
  'maxLength',
  'whenFull',
  'keepExpired',
]
const OPTIONS = [
  'url',
  'queue',
  'noAck',
  'serializer',
  'deserializer',
  'mq',
  ...QUEUE_OPTIONS,
  ...CONSUME_OPTIONS,
]

const USE_BINDINGS =
  "use bindings: [{ exchange, exchangeType, routingKey }], with exchangeType: 'topic' if you had none"
const ONLY_FOR_CLIENTS = 'give it only to the clients'
/** The options of `Transport.RMQ` in Nest 10 to 12 that are not supported, each with the advice for its users. */
const RMQ_OPTIONS: Readonly<Record<string, string>> = {
  urls: 'use url, which can list several hosts, as in amqp://h1,h2',
  queueOptions: "use durable and arguments, as in arguments: { 'x-dead-letter-exchange': 'failed' }",
  prefetchCount:
    'use concurrency if it is above 0 and noAck is false; otherwise remove it, because it had no effect',
  isGlobalPrefetchCount: 'remove it, because concurrency applies to one transport',
  noAssert: 'use declare: false',
  socketOptions: 'use mq: { tls, heartbeatSeconds }',
  maxConnectionAttempts: 'use timeoutMs, which limits the start',
  exchange: USE_BINDINGS,
  exchangeType: USE_BINDINGS,
  routingKey: USE_BINDINGS,
  exchangeArguments: 'create the exchange beforehand, and use bindings: [{ exchange, routingKey }]',
  wildcards: `give the handlers exact patterns, and ${USE_BINDINGS}`,
  consumerTag: 'use mq: { name }, which names the connection',
  maxMessageSize: 'limit the size of messages in the broker',
  nackOnInternalError: 'remove it, because a failed event is always retried and then dead-lettered',
  gracefulShutdown: 'remove it, because the transport always waits for its handlers',
  gracePeriod: 'use mq: { drainTimeoutMs }',
  persistent: ONLY_FOR_CLIENTS,
  replyQueue: ONLY_FOR_CLIENTS,
  headers: ONLY_FOR_CLIENTS,
}

/** Throws `OPTION_…`. `fenbu/mq` checks the values of its own options. */
export function resolveTransportOptions(options: FenbuTransportOptions): ResolvedTransportOptions {
  checkOptions(WHERE, options, OPTIONS)
  const refusals = Object.keys(options)
    .filter((name) => Object.hasOwn(RMQ_OPTIONS, name))
    .map((name) => `the option "${name}" of Transport.RMQ is not supported: ${RMQ_OPTIONS[name]}`)
  if (refusals.length > 0) throw optionError('OPTION_UNKNOWN', `${WHERE}: ${refusals.join('; ')}`)
  checkKnownOptions(WHERE, options, OPTIONS)

  const { url, queue, serializer, deserializer, prefetch } = options
  if (!url) throw invalidOption(WHERE, 'url', url, 'the URL of a broker, such as amqp://localhost')
  if (!queue) throw invalidOption(WHERE, 'queue', queue, 'the name of the queue that the clients send to')
  if (serializer !== undefined) checkFunction(WHERE, 'serializer.serialize', serializer?.serialize)
  if (deserializer !== undefined) checkFunction(WHERE, 'deserializer.deserialize', deserializer?.deserialize)

  const pick = (names: readonly string[]): object =>
    Object.fromEntries(Object.entries(options).filter(([name]) => names.includes(name)))
  const isUnlimited = options.concurrency === Number.POSITIVE_INFINITY
  const given = isUnlimited ? Math.min(prefetch || PREFETCH_MAX, PREFETCH_MAX) : options.concurrency
  const concurrency = given ?? Math.min(prefetch || CONCURRENCY_DEFAULT, CONCURRENCY_DEFAULT)
  return {
    where: `${WHERE} of queue ${JSON.stringify(queue)}`,
    queue,
    queueOptions: pick(QUEUE_OPTIONS),
    consumeOptions: { ...pick(CONSUME_OPTIONS), concurrency },
    isUnlimited,
    waitsForAck: !booleanOption(WHERE, 'noAck', options.noAck, true),
  }
}
