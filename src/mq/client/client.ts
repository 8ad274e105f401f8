import type { AsyncClosable } from '../../base/index.ts'
import type { Channel, ChannelHandlers } from './channel.ts'
import type { LineState } from './line.ts'
import type { Queue, QueueOptions } from './queue.ts'
import type { Topic, TopicOptions } from './topic.ts'

export interface WaitOptions {
  /** Time limit, ms. Default `sendTimeoutMs` of the client. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

/** How a client is, at one moment. */
export interface MqClientStatus {
  /** Without user and password. */
  readonly url: string
  /** What the broker says it is, such as `RabbitMQ 3.10.8`; undefined before the first connection. */
  readonly broker: string | undefined
  /**
   * Of messages that are sent. `idle`: nothing was sent yet. `blocked`: the broker is short of memory or disk and takes
   * none for now.
   */
  readonly state: LineState
  /** Why it is not connected, or blocked. */
  readonly problem: string | undefined
  readonly sending: {
    /** Not safe yet. */
    readonly messages: number
    readonly bytes: number
    /** Since the start: safe, sent again after a connection ended, and rejected. */
    readonly confirmed: number
    readonly resent: number
    readonly failed: number
  }
  readonly consumers: readonly ConsumerStatus[]
}

export interface ConsumerStatus {
  readonly queue: string
  /** Handlers under way. */
  readonly running: number
  /** Since the start: messages done with, attempts that are followed by another one, and messages given up. */
  readonly handled: number
  readonly retried: number
  readonly dead: number
  /** Why no messages come; undefined while they may. */
  readonly problem: string | undefined
}

/**
 * A client of any broker that speaks AMQP 0-9-1 as RabbitMQ does. It connects when it is first needed, and again whenever a
 * connection is lost; queues, subscriptions and messages that were not confirmed come back with it.
 */
export interface MqClient extends AsyncClosable {
  /** A typed handle of a queue: point to point. Does no I/O. Throws `OPTION_…`. */
  queue<Body, Reply = unknown>(name: string, options?: QueueOptions<Body>): Queue<Body, Reply>
  /** A typed handle of a topic: publish/subscribe. Does no I/O. Throws `OPTION_…`. */
  topic<Event>(name: string, options?: TopicOptions<Event>): Topic<Event>
  /**
   * A channel for what queues and topics do not cover, in the terms of AMQP 0-9-1. It recovers nothing, and ends with the
   * client.
   *
   * ```ts
   * const channel = await client.channel()
   * const { messageCount } = await channel.call('queue.purge', { queue: 'deliveries.dead' })
   * await channel.close()
   * ```
   */
  channel(handlers?: ChannelHandlers, options?: WaitOptions): Promise<Channel>
  readonly status: MqClientStatus
  /** Resolves once the broker has let the client in. Rejects with what it refuses it with, or `MQ_UNREACHABLE`. */
  ready(options?: WaitOptions): Promise<void>
  /**
   * Closes every consumer and refuses new ones with `MQ_CLOSED`, as the first step of a shutdown. Resolves when running
   * handlers have finished, or after `drainTimeoutMs`. Sending and requests keep working until `close`.
   */
  stopConsuming(): Promise<void>
  /** Handlers under way finish, messages that were sent become safe, then the connections end. Closing twice is fine. */
  close(): Promise<void>
}
