import { booleanOption, checkKnownOptions, invalidOption, isFenbuError } from '../platform/base/index.ts'
import type { FieldValue } from '../protocols/amqp/index.ts'
import type { ClientCore, Consumer } from './client-core.ts'
import { Batcher, type BatchHandler, type BatchOptions } from './consuming/batcher.ts'
import { checkedHandler } from './consuming/checked-handler.ts'
import type { Delivery, MessageContext } from './consuming/delivery.ts'
import { LateRequests } from './consuming/late-requests.ts'
import type { DeadLetter, DeadLetterMethods } from './dead-letters.ts'
import { nonRetryable } from './failures/retry-errors.ts'
import type { JsonForm } from './messages/json-form.ts'
import { type DeliveryHandler, MessageFormat } from './messages/message-format.ts'
import {
  type ConsumeOptions,
  MESSAGE_OPTIONS,
  type MessageOptions,
  resolveMessageOptions,
  type SendOptions,
} from './messages/message-options.ts'
import { tableOption } from './messages/table-option.ts'
import { shortText } from './options.ts'
import { TARGET, type Target } from './publishing/outgoing-message.ts'
import { type Requests, replyWithFailure, replyWithResult, replyWithSkip } from './publishing/requests.ts'
import { QUEUE_CHECK, type QueueCheck } from './publishing/topic-check.ts'
import { RawQueue } from './raw-queue.ts'
import { DelayLadder } from './topology/delay-ladder.ts'
import { type QueueBinding, resolveBindings } from './topology/exchanges.ts'
import { partitionOf } from './topology/partitions.ts'
import { LAYOUT_OPTIONS, type LayoutOptions, QueueLayout, type WhenFull } from './topology/queue-layout.ts'
import type { Declaration } from './topology/topology.ts'

/**
 * Handles one message. If it returns, the message is acknowledged. If it throws, the message is retried after a delay,
 * and goes to `<queue>.dead` after the last attempt. `nonRetryable` and `retryAfter` change that for one error.
 */
export type MessageHandler<Body, Reply = unknown> = (
  body: Body,
  context: MessageContext,
) => Promise<Reply> | Reply

/** Options of a queue. */
export interface QueueOptions<Body = unknown, Received = Body>
  extends MessageOptions<Body, Received>,
    LayoutOptions {
  /**
   * Each message needs a `key`. Messages of one key are handled in order, one at a time, across consumers and retries.
   * Default false.
   */
  readonly ordered?: boolean
  /** Further queue arguments, such as `x-message-ttl`. All users of the queue must give the same ones. Default none. */
  readonly arguments?: Readonly<Record<string, FieldValue | undefined>>
  /** Default true: creates the queue if it does not exist. With false the queue must exist, with any arguments. */
  readonly declare?: boolean
  /**
   * Default true. Set it to false only to share a queue that another application declares as non-durable: a restart of the
   * broker loses such a queue with its confirmed messages. It excludes `ordered`, `replicated` and `declare: false`.
   */
  readonly durable?: boolean
  /**
   * Bindings to exchanges. A consumer makes them when it starts and after each reconnect; a sender does not. None is ever
   * removed. Default none.
   */
  readonly bindings?: readonly QueueBinding[]
}

/**
 * A point-to-point queue: one consumer handles each message, and messages wait while there is no consumer. `Received` and
 * `ReceivedReply` are the types with which a body and a reply arrive.
 */
export interface Queue<Body, Reply = unknown, Received = Body, ReceivedReply = Reply>
  extends DeadLetterMethods<Received> {
  readonly name: string
  /**
   * Resolves when the broker has confirmed the message, which is then on disk. Rejects with `MQ_UNCONFIRMED`,
   * `MQ_NOT_TAKEN`, `MQ_NO_ROUTE`, `MQ_TOO_MUCH_WAITING`, `MQ_BODY_INVALID`, `MQ_CLOSED`, the broker's refusal, or the
   * signal's reason. The error's `outcome` says whether the message may have arrived.
   */
  send(body: Body, options?: SendOptions): Promise<void>
  /**
   * Sends a message and resolves with its handler's return value. Rejects as `send` does, and with `MQ_REPLY_TIMEOUT`,
   * `MQ_REQUEST_SKIPPED` if the consumer is overloaded, and `MQ_REQUEST_FAILED`, whose `cause.code` is the code of the handler's error.
   */
  request(body: Body, options?: SendOptions): Promise<ReceivedReply>
  /** Starts a consumer, which then recovers by itself. Rejects with the broker's refusal or `MQ_UNREACHABLE`. */
  consume(handler: MessageHandler<Received, Reply>, options?: ConsumeOptions): Promise<Consumer<Received>>
  /** As `consume`, with several messages for each call of the handler. In an ordered queue they have different keys. */
  consumeBatches(handler: BatchHandler<Received>, options?: BatchOptions): Promise<Consumer<Received>>
}

/** A queue without a schema or codec, on which each `Date` of a body or reply arrives as a string. */
export type JsonQueue<Body, Reply = unknown> = Queue<Body, Reply, JsonForm<Body>, JsonForm<Reply>>

/** Length of the longest suffix of a derived queue name: `.retry.2147483647`. */
const SUFFIX_BYTES_MAX = 17
const WHEN_FULL: readonly WhenFull[] = ['refuse', 'dead-letter', 'drop-oldest']

/** Implements `Queue` on the default exchange, with the name of the queue or partition as the routing key. */
export class QueueHandle<Body, Reply> implements Queue<Body, Reply> {
  readonly name: string
  readonly #core: ClientCore
  readonly #requests: Requests
  readonly #format: MessageFormat
  readonly #layout: QueueLayout
  /** The queue with its bindings, as consumers declare it. */
  readonly #declaration: Declaration
  readonly #target: Target

  constructor(core: ClientCore, requests: Requests, name: string, options: QueueOptions<Body>) {
    const where = `queue ${JSON.stringify(name)}`
    checkKnownOptions(where, options, [
      ...MESSAGE_OPTIONS,
      ...LAYOUT_OPTIONS,
      'ordered',
      'arguments',
      'declare',
      'durable',
      'bindings',
    ])
    this.name = shortText('the name of a queue', name, SUFFIX_BYTES_MAX)
    this.#core = core
    this.#requests = requests
    const resolved = resolveMessageOptions(where, options, name)
    this.#format = new MessageFormat(where, resolved, core.stamp)
    const { arguments: own = {} } = options
    const isOrdered = booleanOption(where, 'ordered', options.ordered, false)
    const isDurable = durableOption(where, options)
    const { onReplicated } = core
    const args = tableOption(where, 'arguments', own)
    this.#layout = new QueueLayout(
      { where, name, isOrdered, isDurable, arguments: args, whenFull: WHEN_FULL, onReplicated },
      options,
    )
    const declaration = booleanOption(where, 'declare', options.declare, true)
      ? this.#layout.declaration
      : existing(where, name, options)
    const bindSteps = this.#layout.bindSteps(resolveBindings(where, options.bindings))
    this.#declaration = { ...declaration, steps: [...declaration.steps, ...bindSteps] }
    const plain = {
      ...declaration,
      name: where,
      exchange: '',
      routingKey: name,
      mandatory: resolved.isReliable,
    }
    const partitions = this.#layout.partitions.map((routingKey) => ({ ...plain, routingKey }))
    const ladder = new DelayLadder(name, plain)
    this.#target = {
      name: where,
      isOrdered,
      destination({ key, delayMs }) {
        if (key !== undefined) return partitions[partitionOf(key, partitions.length)]!
        return delayMs > 0 ? ladder.entry(delayMs) : plain
      },
    }
    const check: QueueCheck = {
      isOrdered,
      route: { queue: name },
      connectionProblem: () => core.publishing.problem,
      bodyBytes: (json, keyAndDelay) => {
        // Refuses a name that is too long for the queues of a delay.
        this.#target.destination(keyAndDelay)
        return this.#format.bodyBytes(json)
      },
    }
    Object.assign(this, { [QUEUE_CHECK]: check, [TARGET]: this.#target })
  }

  send(body: Body, options?: SendOptions): Promise<void> {
    return this.#core.send(this.#target, this.#format, body, options)
  }

  async request(body: Body, options: SendOptions = {}): Promise<Reply> {
    return (await this.#requests.request(this.#target, this.#format, body, options)) as Reply
  }

  async consume(handler: MessageHandler<Body, Reply>, options?: ConsumeOptions): Promise<Consumer<Body>> {
    return await this.#consume(checkedHandler(this.#target.name, handler), options)
  }

  async consumeBatches(handler: BatchHandler<Body>, options: BatchOptions = {}): Promise<Consumer<Body>> {
    const batcher = new Batcher(
      this.#target.name,
      checkedHandler(this.#target.name, handler),
      options,
      this.#core.world,
    )
    return await this.#consume(batcher.handle, batcher.consumeOptions, batcher)
  }

  deadLetters(options?: Parameters<DeadLetterMethods<Body>['deadLetters']>[0]): Promise<DeadLetter<Body>[]> {
    return this.#deadLetterMethods.deadLetters(options)
  }

  replayDead(options?: Parameters<DeadLetterMethods<Body>['replayDead']>[0]): Promise<number> {
    return this.#deadLetterMethods.replayDead(options)
  }

  dropDead(options?: Parameters<DeadLetterMethods<Body>['dropDead']>[0]): Promise<number> {
    return this.#deadLetterMethods.dropDead(options)
  }

  /** For other modules of fenbu; not part of `Queue`. */
  raw(): RawQueue {
    return new RawQueue(this.#core, {
      queue: this.name,
      declaration: this.#declaration,
      layout: this.#layout,
    })
  }

  get #deadLetterMethods(): DeadLetterMethods<Body> {
    return this.#core.deadLetterCalls.methodsOf(this.name, this.#format)
  }

  async #consume(
    handler: DeliveryHandler<Body>,
    options?: ConsumeOptions,
    batcher?: Batcher<Body>,
  ): Promise<Consumer<Body>> {
    const isBatched = batcher !== undefined
    const late = new LateRequests(this.#core.world.clock)
    const consumer = await this.#core.consume(
      {
        queue: this.name,
        declaration: this.#declaration,
        layout: this.#layout,
        batcher,
        handle: (delivery, limit) => {
          if (delivery.message.properties.replyTo === undefined)
            return this.#format.handle(delivery, handler, limit, isBatched)
          return this.#answer(delivery, late, () => this.#format.handle(delivery, handler, limit, isBatched))
        },
        onDeadLetter: (delivery, failure) => replyWithFailure(this.#core, this.#format, delivery, failure),
      },
      options,
    )
    return { ...consumer, ...this.#deadLetterMethods }
  }

  async #answer(delivery: Delivery, late: LateRequests, handle: () => unknown): Promise<void> {
    const reason = late.reasonToSkip(delivery)
    if (reason !== undefined) {
      delivery.isSkipped = true
      replyWithSkip(this.#core, this.#format, delivery, reason)
      return
    }

    try {
      await late.run(delivery, async () =>
        replyWithResult(this.#core, this.#format, delivery, await handle()),
      )
    } catch (error) {
      // The requester learns of a timeout at once, so no later attempt may succeed.
      throw isFenbuError(error, 'MQ_HANDLER_TIMEOUT') ? nonRetryable(error) : error
    }
  }
}

function durableOption(where: string, { durable, ordered, replicated, declare }: QueueOptions): boolean {
  if (booleanOption(where, 'durable', durable, true)) return true
  if (ordered || replicated || declare === false)
    throw invalidOption(where, 'durable', durable, 'none with ordered, replicated or declare: false')
  return false
}

/** The check that a queue exists. Options that only a declaration can ensure are refused. */
function existing(where: string, queue: string, options: QueueOptions): Declaration {
  for (const [name, value] of Object.entries(options))
    if (value && (name === 'ordered' || LAYOUT_OPTIONS.includes(name)))
      throw invalidOption(where, name, value, 'none with declare: false')
  return { steps: [{ name: 'queue.declare', fields: { queue, passive: true } }] }
}
