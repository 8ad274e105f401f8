import type { KeyAndDelay } from '../messages/key-and-delay.ts'
import type { SendOptions } from '../messages/message-options.ts'

/** The property of a topic that holds its `TopicCheck`. Registered, because a topic may come from another copy of fenbu. */
export const TOPIC_CHECK: unique symbol = Symbol.for('fenbu.mq.topicCheck')

/**
 * The property of a queue that holds its `QueueCheck`. It differs from `TOPIC_CHECK`, so that an application's own wrapper,
 * `{ ...queue, publish }`, remains a topic.
 */
export const QUEUE_CHECK: unique symbol = Symbol.for('fenbu.mq.queueCheck')

/** A send option that skips the schema, for an event that has passed `TopicCheck.bodyBytes`. */
export const IS_VALIDATED: unique symbol = Symbol.for('fenbu.mq.isValidated')

/** Validates an event that is stored as JSON and published later. It needs no connection. */
export interface TopicCheck {
  /** Where the events go, without the broker's address. */
  readonly route:
    | { readonly queue: string }
    | {
        readonly exchange: string
        readonly routingKey: string
        readonly routingHeaders: Readonly<Record<string, unknown>>
      }
  /** The reason why the client's connection for publishing is down or blocked. */
  connectionProblem(): string | undefined
  /**
   * Fails as `publish` would for the parsed text, and returns the size of the body in bytes. The result is a promise only if
   * the schema is asynchronous.
   */
  bodyBytes(
    json: string,
    keyAndDelay: KeyAndDelay,
    headers?: SendOptions['headers'],
  ): number | Promise<number>
}

/** Like `TopicCheck`, for a message that is sent to a queue. */
export interface QueueCheck extends TopicCheck {
  readonly isOrdered: boolean
}
