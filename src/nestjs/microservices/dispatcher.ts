import { type MessageHandler, RmqContext, type Server, Transport } from '@nestjs/microservices'
import { type Delivery, mqClientError, type RawQueue, type TimeLimit } from '../../mq/internal.ts'
import { describeError, isFenbuError, shownError } from '../../platform/base/index.ts'
import { UserHook } from '../../platform/telemetry/index.ts'
import { retriedEvents } from '../retried-events.ts'
import { BusySlots } from './busy-slots.ts'
import { HandlerRun } from './handler-run.ts'
import type { DispatchOptions } from './options.ts'
import { INTERNAL_ERROR, Replies } from './replies.ts'
import { RmqChannel, runAsSender, type Sender } from './rmq-channel.ts'
import { RmqMessage } from './rmq-message.ts'
import { Settlement, warnOfTransport } from './settlement.ts'

const END_HOOK = new UserHook('the hook of setOnProcessingEndHook')

/** A hook of Nest's instrumentation, which calls `run` in the context of a trace. */
export type StartHook = (
  transportId: Transport | symbol,
  context: unknown,
  run: () => Promise<unknown>,
) => unknown
export type EndHook = (transportId: Transport | symbol, context: unknown) => void

/** A decoded message with the handler of its pattern. */
interface Packet {
  /** Present in a request. */
  readonly id: unknown
  readonly data: unknown
  readonly pattern: string
  readonly handler: MessageHandler | null
}

/** The text with which `Transport.RMQ` answers an unknown pattern. */
const NO_HANDLER = 'There is no matching message handler defined in the remote service.'
/** The reasons for which the consumer dead-letters a message without calling `handle`. */
const UNANSWERED_CODES = ['MQ_CONSUMER_CRASHED', 'MQ_CONSUMER_TIMEOUT', 'MQ_MESSAGE_EXPIRED']

/** Passes each delivery to the handler that Nest has registered, which includes the guards, pipes, interceptors and filters. */
export class Dispatcher {
  startHook: StartHook | undefined
  endHook: EndHook | undefined
  readonly #server: Server
  readonly #queue: RawQueue
  readonly #options: DispatchOptions
  readonly #channel: RmqChannel
  readonly #slots: BusySlots
  /** The runs that have not ended. The consumer knows only those whose message is unsettled. */
  readonly #runs = new Map<HandlerRun, Promise<void>>()

  constructor(server: Server, queue: RawQueue, options: DispatchOptions) {
    this.#server = server
    this.#queue = queue
    this.#options = options
    this.#channel = new RmqChannel(options.where, queue)
    this.#slots = new BusySlots(options)
  }

  /** Settles as `Settlement.outcome` does, which can be before the handlers end. */
  async handle(delivery: Delivery, limit: TimeLimit): Promise<void> {
    const { where, deserializer } = this.#options
    const settlement = new Settlement(this.#options, this.#queue, delivery)
    const message = new RmqMessage(delivery, settlement)
    let packet: Packet
    try {
      const value = parsed(message.content.toString())
      packet = this.#packetOf(await deserializer.deserialize(value, message.properties))
    } catch (error) {
      return await this.#refuseMalformed(delivery, error)
    }

    const { id, data, pattern, handler } = packet
    const replies = id === undefined ? undefined : this.#repliesTo(delivery)
    if (!handler) {
      if (replies) return await replies.end({ id, err: NO_HANDLER, status: 'error' })
      throw mqClientError(
        'MQ_MESSAGE_REFUSED',
        `${where}: no handler has the pattern ${JSON.stringify(pattern)}`,
      )
    }

    const context = new RmqContext([message, this.#channel.methods, pattern])
    if (!replies) retriedEvents.add(context)
    const run = new HandlerRun(this.#options, delivery, settlement, replies)
    const sender: Sender = { acksByHand: this.#options.waitsForAck, failure: undefined }
    const execute = (): unknown => run.execute(handler, data, context, limit)
    const work = (): unknown =>
      this.#withHooks(context, replies ? execute : () => runAsSender(sender, execute))
    this.#runs.set(
      run,
      run.settleAfter(work).then(() => void this.#runs.delete(run)),
    )

    this.#slots.taken()
    try {
      await settlement.outcome
    } finally {
      this.#slots.freed()
    }

    // A request has been answered, and must not run again.
    if (replies || delivery.rejection) return

    // On a real channel, the broker would have closed the channel, and the acknowledgement would have had no effect.
    if (sender.failure) throw sender.failure.error
    if (this.#channel.isPublishing) await this.#channel.confirmed()
  }

  /** Takes no more messages, waits up to `drainTimeoutMs` for all runs, and abandons the rest. */
  async drain(): Promise<void> {
    await this.#queue.drain(() => Promise.all(this.#runs.values()))
    for (const run of this.#runs.keys()) run.abandon()
  }

  /** Tells the caller of a dead-lettered request, because Nest's client has no timeout. */
  deadLettered(delivery: Delivery, error: unknown): void {
    if (UNANSWERED_CODES.some((code) => isFenbuError(error, code)))
      void this.#repliesTo(delivery)?.end(INTERNAL_ERROR)
  }

  #packetOf(value: unknown): Packet {
    const { id, data, pattern: given } = Object(value)
    // A missing pattern stays undefined, which is the key of `@EventPattern()`.
    const pattern = typeof given === 'string' ? given : JSON.stringify(given)
    // Before Nest 12, `getHandlerByPattern` parses every pattern as JSON, and so creates an exception for each message.
    const handler = this.#server.getHandlers().get(pattern) ?? this.#server.getHandlerByPattern(pattern)
    if (!handler && given === undefined && id === undefined)
      throw new TypeError('it is not of the form { pattern, data }')
    return { id, data, pattern, handler }
  }

  async #refuseMalformed(delivery: Delivery, cause: unknown): Promise<void> {
    const problem = `${this.#options.where}: a message cannot be decoded`
    const replies = this.#repliesTo(delivery)
    if (!replies) throw mqClientError('MQ_MESSAGE_REFUSED', `${problem}: ${shownError(cause)}`, { cause })
    warnOfTransport(`${problem}: ${describeError(cause)}`)
    await replies.end({
      err: { status: 'error', message: 'The request cannot be decoded' },
      isDisposed: true,
    })
  }

  #withHooks(context: RmqContext, work: () => unknown): unknown {
    const { startHook, endHook } = this
    if (!startHook && !endHook) return work()

    const { transportId = Transport.RMQ } = this.#server
    const run = async (): Promise<void> => {
      try {
        await work()
      } finally {
        END_HOOK.watch(endHook?.(transportId, context))
      }
    }
    if (!startHook) return run()
    // The hook need not return the promise of its callback.
    return new Promise((resolve, reject) => {
      Promise.resolve(startHook(transportId, context, () => run().then(resolve, reject))).catch(reject)
    })
  }

  #repliesTo(delivery: Delivery): Replies | undefined {
    const { replyTo } = delivery.message.properties
    return replyTo ? new Replies(this.#queue, this.#options, delivery, replyTo) : undefined
  }
}

/** As in `Transport.RMQ`, a deserializer gets the text of a body that is not JSON. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}
