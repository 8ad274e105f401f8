import { booleanOption, checkFunction, checkKnownOptions, checkRecord } from '../../base/index.ts'
import type { FieldTable, FieldValue } from '../core/index.ts'
import type { ClientCore, Consumer } from './client-core.ts'
import type { MessageContext } from './delivery.ts'
import { MessageFormat } from './message-format.ts'
import {
  type ConsumeOptions,
  MESSAGE_OPTIONS,
  type MessageOptions,
  resolveMessageOptions,
  type SendOptions,
} from './message-options.ts'
import { shortText } from './options.ts'
import type { Destination } from './outgoing-message.ts'
import { type Requests, reply } from './requests.ts'
import { durableQueue, type Step } from './topology.ts'

/**
 * Handles one message. If it returns, the message is acknowledged. If it throws, the message is retried after a delay,
 * and goes to `<queue>.dead` after the last attempt.
 */
export type MessageHandler<Body, Reply = unknown> = (
  body: Body,
  context: MessageContext,
) => Promise<Reply> | Reply

export interface QueueOptions<Body = unknown> extends MessageOptions<Body> {
  /**
   * Queue arguments, such as `x-max-length`, or `{ 'x-queue-type': 'quorum' }` for a queue that RabbitMQ replicates.
   * All users of the queue must give the same ones. Default none.
   */
  readonly arguments?: Readonly<Record<string, FieldValue>>
  /** Default true: creates the queue if it does not exist. With false the queue must exist, with any arguments. */
  readonly declare?: boolean
}

/** A point-to-point queue: one consumer handles each message, and messages wait while there is no consumer. */
export interface Queue<Body, Reply = unknown> {
  readonly name: string
  /**
   * Resolves when the broker has confirmed the message, which is then on disk. Rejects with `MQ_UNCONFIRMED`,
   * `MQ_NOT_TAKEN`, `MQ_NO_ROUTE`, `MQ_TOO_MUCH_WAITING`, `MQ_BODY_INVALID`, `MQ_CLOSED`, the broker's refusal, or the
   * signal's reason. The error's `outcome` says whether the message may have arrived.
   */
  send(body: Body, options?: SendOptions): Promise<void>
  /**
   * Sends a message and resolves with its handler's return value. Rejects as `send` does, and with `MQ_REPLY_TIMEOUT`
   * and `MQ_REQUEST_FAILED`.
   */
  request(body: Body, options?: SendOptions): Promise<Reply>
  /** Starts a consumer, which then recovers by itself. Rejects with the broker's refusal or `MQ_UNREACHABLE`. */
  consume(handler: MessageHandler<Body, Reply>, options?: ConsumeOptions): Promise<Consumer>
}

/** Length of the longest suffix of a derived queue name: `.retry.2147483647`. */
const SUFFIX_BYTES_MAX = 17

/** Implements `Queue` on the default exchange, with the queue's name as the routing key. */
export class QueueHandle<Body, Reply> implements Queue<Body, Reply> {
  readonly name: string
  readonly #core: ClientCore
  readonly #requests: Requests
  readonly #format: MessageFormat
  readonly #destination: Destination
  readonly #arguments: FieldTable

  constructor(core: ClientCore, requests: Requests, name: string, options: QueueOptions<Body>) {
    const where = `queue ${JSON.stringify(name)}`
    checkKnownOptions(where, options, [...MESSAGE_OPTIONS, 'arguments', 'declare'])
    this.name = shortText('the name of a queue', name, SUFFIX_BYTES_MAX)
    this.#core = core
    this.#requests = requests
    const resolved = resolveMessageOptions(where, options, name)
    this.#format = new MessageFormat(where, resolved, core.stamp)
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
    return this.#core.send(this.#destination, this.#format, body, options)
  }

  async request(body: Body, options: SendOptions = {}): Promise<Reply> {
    return (await this.#requests.request(this.#destination, this.#format, body, options)) as Reply
  }

  async consume(handler: MessageHandler<Body, Reply>, options?: ConsumeOptions): Promise<Consumer> {
    checkFunction(this.#destination.name, 'handler', handler)
    return await this.#core.consume(
      {
        queue: this.name,
        declaration: this.#destination,
        queueArguments: this.#arguments,
        handle: async (delivery) => {
          const value = await handler((await this.#format.read(delivery)) as Body, delivery)
          await reply(this.#core, this.#format, delivery, { value })
        },
        onDeadLetter: (delivery, error) => {
          // If the failure reply is lost, the requester times out.
          reply(this.#core, this.#format, delivery, { error }).catch(() => undefined)
        },
      },
      options,
    )
  }
}
