import type { AsyncClosable } from '../platform/base/index.ts'
import type { Channel, ChannelHandlers } from './connection/channel.ts'
import type { ConnectionState } from './connection/recovering-connection.ts'
import type { JsonForm, NameIfDated } from './messages/json-form.ts'
import type { JsonQueue, Queue, QueueOptions } from './queue.ts'
import type { JsonTopic, Topic, TopicOptions } from './topic.ts'
import type { Definitions, DefinitionsOptions } from './topology/definitions.ts'

export interface WaitOptions {
  /** Time limit, in ms. Default: the client's `sendTimeoutMs`. */
  readonly timeoutMs?: number
  /** Aborting ends the wait, and rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/** Snapshot of a client's state. */
export interface MqClientStatus {
  /** The broker's URL without credentials. */
  readonly url: string
  /** The broker's product and version, such as `RabbitMQ 3.10.8`; undefined before the first connection. */
  readonly broker: string | undefined
  /** Number of servers that hold each durable queue of a fenbu broker; undefined on other brokers and while disconnected. */
  readonly replicas?: number | undefined
  /**
   * State of the publishing connection. `idle`: nothing has been sent yet. `blocked`: the broker is short of memory or
   * disk and has blocked publishers.
   */
  readonly state: ConnectionState
  /** The reason why the publishing connection is down or blocked. While it is idle, a refused login of the consumers. */
  readonly problem: string | undefined
  readonly sending: {
    /** Messages that are not confirmed yet. */
    readonly messages: number
    readonly bytes: number
    /** Totals since the start: confirmed, sent again after a reconnect, and failed. */
    readonly confirmed: number
    readonly resent: number
    readonly failed: number
    /** Present while the broker does not answer the declaration of a destination. Other destinations are not affected. */
    readonly problem?: string
  }
  readonly consumers: readonly ConsumerStatus[]
}

export interface ConsumerStatus {
  readonly queue: string
  /** Messages that are being handled. */
  readonly running: number
  /** Present while the consumer is paused. */
  readonly paused?: true
  /** Totals since the start: messages handled, failed attempts that were retried, and messages dead-lettered. */
  readonly handled: number
  readonly retried: number
  readonly dead: number
  /** The reason why messages are not received or not settled; undefined if there is none. */
  readonly problem: string | undefined
}

/**
 * A client of any AMQP 0-9-1 broker that is compatible with RabbitMQ. It connects on first use and reconnects
 * automatically, restoring queues, consumers and unconfirmed messages.
 */
export interface MqClient extends AsyncClosable {
  /** Returns a typed handle of a point-to-point queue, on which each `Date` arrives as a string. Does no I/O. Throws `OPTION_…`. */
  queue<Body, Reply = unknown>(
    name: NameIfDated<[Body, Reply]>,
    options?: QueueOptions<Body> & { readonly schema?: never; readonly codec?: never },
  ): JsonQueue<Body, Reply>
  /** A schema does not apply to replies, so each `Date` of a reply arrives as a string. */
  queue<Body, Reply = unknown, Received = Body>(
    name: NameIfDated<Reply>,
    options: QueueOptions<Body, Received> & { readonly codec?: never },
  ): Queue<Body, Reply, Received, JsonForm<Reply>>
  /** Returns a typed handle of a point-to-point queue. Does no I/O. Throws `OPTION_…`. */
  queue<Body, Reply = unknown, Received = Body>(
    name: string,
    options?: QueueOptions<Body, Received>,
  ): Queue<Body, Reply, Received>
  /** Returns a typed handle of a publish/subscribe topic, on which each `Date` arrives as a string. Does no I/O. Throws `OPTION_…`. */
  topic<Event>(
    name: NameIfDated<Event>,
    options?: TopicOptions<Event> & { readonly schema?: never; readonly codec?: never },
  ): JsonTopic<Event>
  /** Returns a typed handle of a publish/subscribe topic. Does no I/O. Throws `OPTION_…`. */
  topic<Event, Received = Event>(
    name: string,
    options?: TopicOptions<Event, Received>,
  ): Topic<Event, Received>
  /**
   * Opens a raw AMQP 0-9-1 channel, for what queues and topics do not cover. It does not recover after a failure, and
   * closes with the client.
   *
   * ```ts
   * const channel = await client.channel()
   * const { messageCount } = await channel.call('queue.purge', {
   *   queue: 'deliveries.dead',
   * })
   * await channel.close()
   * ```
   */
  channel(handlers?: ChannelHandlers, options?: WaitOptions): Promise<Channel>
  /**
   * Returns the queues, exchanges, bindings, permissions and policy that the running consumers and the senders in `sendsTo` need, as
   * the content of a RabbitMQ definitions file. Does no I/O. Throws `OPTION_…`.
   */
  definitions(options: DefinitionsOptions): Definitions
  readonly status: MqClientStatus
  /** Resolves once the client is connected. Rejects with the broker's refusal or `MQ_UNREACHABLE`. */
  ready(options?: WaitOptions): Promise<void>
  /**
   * Closes every consumer and refuses new ones with `MQ_CLOSED`, as the first step of a shutdown. Resolves when running
   * handlers have finished, or after `drainTimeoutMs`. Sending and requests keep working until `close`.
   */
  stopConsuming(): Promise<void>
  /**
   * Replaces `drainTimeoutMs` for the waits that begin from now on, so that they end with the application's drain time.
   *
   * @internal
   */
  setDrainTimeout(timeoutMs: number): void
  /** Like `stopConsuming`, but does not wait for the broker once the handlers have ended. @internal */
  finishHandlers(): Promise<void>
  /** Waits for running handlers and then for outstanding confirms, and closes the connections. Idempotent. */
  close(): Promise<void>
}
