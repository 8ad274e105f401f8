import { withTimeout } from '../platform/base/index.ts'
import type { MessageProperties } from '../protocols/amqp/index.ts'
import type { ClientCore, ConsumerSetup, CoreConsumer } from './client-core.ts'
import type { Delivery } from './consuming/delivery.ts'
import { start } from './messages/message-format.ts'
import type { ConsumeOptions } from './messages/message-options.ts'
import { publishReply, waitForReply } from './publishing/requests.ts'

/** Runs `work` within `handlerTimeoutMs`, with the signal of the attempt. */
export type TimeLimit = (work: (signal: AbortSignal) => Promise<void>) => unknown

interface RawHandlers
  extends Pick<ConsumerSetup, 'onDeadLetter' | 'onInterrupted' | 'onSubscribed' | 'timeoutRemedy'> {
  /** Settles the message as a `MessageHandler` does. */
  readonly handle: (delivery: Delivery, limit: TimeLimit) => Promise<void>
}

type QueueSetup = Pick<ConsumerSetup, 'queue' | 'declaration' | 'layout'>

/** An unordered queue whose messages and replies have another framework's format. Retries and dead letters work as usual. */
export class RawQueue {
  readonly #core: ClientCore
  readonly #setup: QueueSetup

  constructor(core: ClientCore, setup: QueueSetup) {
    this.#core = core
    this.#setup = setup
  }

  /** True if the options name one. AMQP cannot read the arguments or the policy of an existing queue. */
  get hasDeadLetterExchange(): boolean {
    return this.#setup.layout?.arguments.has('x-dead-letter-exchange') === true
  }

  /** As `Queue.consume`, but it neither decodes nor replies. */
  consume(handlers: RawHandlers, options: ConsumeOptions): Promise<CoreConsumer> {
    const handle: ConsumerSetup['handle'] = (delivery, limit) => {
      const timeLimit: TimeLimit = (work) =>
        limit((_body, { signal }) => work(signal))(undefined, delivery.context, delivery)
      return start(undefined, delivery, () => handlers.handle(delivery, timeLimit))
    }
    return this.#core.consume({ ...this.#setup, ...handlers, handle }, options)
  }

  /** Closes the client's consumers, and waits for them and then for `remaining` within one `drainTimeoutMs`. */
  async drain(remaining: () => Promise<unknown>): Promise<void> {
    const { world, effectiveDrainTimeoutMs } = this.#core
    const stopped = this.#core.stopConsuming()
    await withTimeout(world.timers, effectiveDrainTimeoutMs, stopped.then(remaining), () => undefined)
    await stopped
  }

  /** Declares nothing, and the broker discards a message without a route. Settles as `Publisher.send` does. */
  publish(
    exchange: string,
    routingKey: string,
    body: Uint8Array,
    properties: MessageProperties,
  ): Promise<void> {
    const name =
      exchange === '' ? `queue ${JSON.stringify(routingKey)}` : `exchange ${JSON.stringify(exchange)}`
    return this.#core.publisher.send({
      destination: { name, exchange, routingKey, mandatory: false, steps: [] },
      properties,
      body,
      timeoutMs: this.#core.timeoutMs(name, {}),
      outlastsBlocking: true,
    })
  }

  /** See `publishReply`. */
  publishReply(replyTo: string, body: Uint8Array, properties: MessageProperties): Promise<void> {
    return publishReply(this.#core, replyTo, body, properties)
  }

  /** See `waitForReply`. */
  waitForReply(replyTo: string, sent: Promise<void>): Promise<void> {
    return waitForReply(this.#core, replyTo, sent)
  }
}
