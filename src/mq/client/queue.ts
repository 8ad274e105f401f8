import { booleanOption, checkFunction, checkKnownOptions, checkRecord } from '../../base/index.ts'
import type { FieldTable, FieldValue } from '../core/index.ts'
import type { MessageContext } from './delivery.ts'
import { MessageForm } from './message-form.ts'
import {
  type ConsumeOptions,
  MESSAGE_OPTIONS,
  type MessageOptions,
  resolveMessageOptions,
  type SendOptions,
} from './message-options.ts'
import { shortText } from './options.ts'
import type { Destination } from './outgoing.ts'
import type { Consumer, Post } from './post.ts'
import { type Requests, reply } from './requests.ts'
import { durableQueue, type Step } from './topology.ts'

/**
 * Handles one message. When it returns, the message is done with; when it throws, the message comes again after a
 * while, and lies in `<queue>.dead` in the end.
 */
export type MessageHandler<Body, Reply = unknown> = (
  body: Body,
  context: MessageContext,
) => Promise<Reply> | Reply

export interface QueueOptions<Body = unknown> extends MessageOptions<Body> {
  /**
   * Arguments of the queue, such as `{ 'x-queue-type': 'quorum' }` for one that RabbitMQ replicates, or `x-max-length`.
   * Whoever uses the queue must give the same ones. Default none.
   */
  readonly arguments?: Readonly<Record<string, FieldValue>>
  /** Default true: makes the queue if it is not there. False: it must be there, whatever its arguments are. */
  readonly declare?: boolean
}

/** Point to point: each message is handled by one of those who consume, and waits while there is none. */
export interface Queue<Body, Reply = unknown> {
  readonly name: string
  /**
   * Resolves when the message is safe: the broker has it on disk. Rejects with `MQ_UNCONFIRMED`, `MQ_NOT_TAKEN`,
   * `MQ_NO_ROUTE`, `MQ_TOO_MUCH_WAITING`, `MQ_BODY_INVALID`, `MQ_CLOSED`, what the broker refuses it with, or the reason
   * of the signal; `outcome` says whether it may be there.
   */
  send(body: Body, options?: SendOptions): Promise<void>
  /**
   * Sends a message and resolves with what its handler returns. Rejects as `send` does, and with `MQ_REPLY_TIMEOUT` and
   * `MQ_REQUEST_FAILED`.
   */
  request(body: Body, options?: SendOptions): Promise<Reply>
  /** Resolves once messages may come; from then on it recovers by itself. Rejects with what the broker refuses it with, or `MQ_UNREACHABLE`. */
  consume(handler: MessageHandler<Body, Reply>, options?: ConsumeOptions): Promise<Consumer>
}

/** What the client adds to the name of a queue for its companions: `.retry.2147483647`. */
const SUFFIX_BYTES_MAX = 17

export class QueueHandle<Body, Reply> implements Queue<Body, Reply> {
  readonly name: string
  readonly #post: Post
  readonly #requests: Requests
  readonly #form: MessageForm
  readonly #destination: Destination
  readonly #arguments: FieldTable

  constructor(post: Post, requests: Requests, name: string, options: QueueOptions<Body>) {
    const where = `queue ${JSON.stringify(name)}`
    checkKnownOptions(where, options, [...MESSAGE_OPTIONS, 'arguments', 'declare'])
    this.name = shortText('the name of a queue', name, SUFFIX_BYTES_MAX)
    this.#post = post
    this.#requests = requests
    const resolved = resolveMessageOptions(where, options, name)
    this.#form = new MessageForm(where, resolved, post.stamp)
    const { arguments: own = {} } = options
    checkRecord(where, 'arguments', own, "an object such as { 'x-max-length': 1000 }")
    const args = new Map(Object.entries(own))
    this.#arguments = args
    const existing: Step = { name: 'queue.declare', fields: { queue: name, passive: true } }
    this.#destination = {
      name: where,
      exchange: '',
      routingKey: name,
      mandatory: resolved.isReliable,
      steps: [booleanOption(where, 'declare', options.declare, true) ? durableQueue(name, args) : existing],
    }
  }

  send(body: Body, options?: SendOptions): Promise<void> {
    return this.#post.send(this.#destination, this.#form, body, options)
  }

  async request(body: Body, options: SendOptions = {}): Promise<Reply> {
    return (await this.#requests.ask(this.#destination, this.#form, body, options)) as Reply
  }

  async consume(handler: MessageHandler<Body, Reply>, options?: ConsumeOptions): Promise<Consumer> {
    checkFunction(this.#destination.name, 'handler', handler)
    return await this.#post.consume(
      {
        queue: this.name,
        declaration: this.#destination,
        queueArguments: this.#arguments,
        handle: async (delivery) => {
          const value = await handler((await this.#form.read(delivery)) as Body, delivery)
          await reply(this.#post, this.#form, delivery, { value })
        },
        gaveUp: (delivery, error) => {
          // Whoever asked learns it from the time-out, if not from this.
          reply(this.#post, this.#form, delivery, { error }).catch(() => undefined)
        },
      },
      options,
    )
  }
}
