import type { CloseDeadline, FenbuError } from '../../platform/base/index.ts'
import { checkOptions, SharedClosing } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import {
  errorCodeOf,
  FRAME_TYPE,
  METHODS,
  type MessageProperties,
  type MethodFields,
  type MethodName,
  type MethodSpec,
  mqError,
  readMethod,
  writeMethod,
} from '../../protocols/amqp/index.ts'
import { mqClientError } from '../errors.ts'
import { IncomingContent, type ReceivedMessage, writeBody, writeHeader } from './content.ts'
import {
  type AnswerTo,
  allFields,
  type CallableMethod,
  type GivenFields,
  type SentMethod,
} from './methods.ts'

/** Callbacks for the asynchronous events of a channel. */
export interface ChannelHandlers {
  /** A delivery for a consumer on this channel (`basic.deliver`). */
  readonly message?: (message: ReceivedMessage<'basic.deliver'>) => void
  /** A mandatory message reached no queue (`basic.return`); its confirm follows. */
  readonly returned?: (message: ReceivedMessage<'basic.return'>) => void
  /** A publisher confirm, `basic.ack` or `basic.nack`, for one message or with `multiple` for all up to it. */
  readonly confirmed?: (deliveryTag: number, multiple: boolean, isAck: boolean) => void
  /** The broker cancelled a consumer, for example because its queue was deleted. */
  readonly cancelled?: (consumerTag: string) => void
  /** The channel has closed. Called once; no callback follows. */
  readonly closed?: (reason: FenbuError) => void
}

/** Exchange and routing key of a publish. */
export interface PublishTo {
  /** Name of the exchange. The empty name is the default exchange, which routes by queue name. */
  readonly exchange: string
  /** The key by which the exchange routes the message. */
  readonly routingKey: string
  /** Makes the broker return an unroutable message instead of dropping it. Default false. */
  readonly mandatory?: boolean
}

/** The part of a connection that its channels use. @internal */
export interface ChannelCarrier {
  readonly writer: ByteWriter
  readonly frameBytesMax: number
  /** @internal */
  readonly closeDeadline: CloseDeadline
  channelClosed(channel: Channel): void
}

interface Waiting {
  readonly answers: readonly string[]
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: FenbuError) => void
}

/**
 * A raw AMQP 0-9-1 channel. It closes with its connection and on the first channel error from the broker, and does not
 * recover: open another one.
 */
export class Channel {
  readonly number: number
  /** Writes frames that were held back, before each further one. @internal */
  beforeWrite: (() => void) | undefined
  readonly #carrier: ChannelCarrier
  readonly #handlers: ChannelHandlers
  /**
   * Pending synchronous methods. Those of one name are answered in order, but RabbitMQ's reply to a later `basic.qos` can
   * overtake that to `basic.cancel`.
   */
  readonly #waiting: Waiting[] = []
  #content: IncomingContent | undefined
  #published: (Required<PublishTo> & { readonly frame: Uint8Array }) | undefined
  /** The reason why the channel is closed or closing. */
  #end: FenbuError | undefined
  readonly #closing = new SharedClosing()
  #hasEnded = false

  /** @internal Use `MqClient.channel()`. */
  constructor(carrier: ChannelCarrier, number: number, handlers: ChannelHandlers) {
    this.#carrier = carrier
    this.number = number
    this.#handlers = handlers
  }

  get isOpen(): boolean {
    return this.#end === undefined
  }

  /**
   * Sends a synchronous method and resolves with the fields of its reply: `channel.call('queue.declare', { queue:
   * 'orders' })`. Rejects with the `MQ_…` code that the broker closes the channel with, `MQ_CONNECTION_LOST` or
   * `MQ_CLOSED`.
   */
  call<Name extends CallableMethod>(name: Name, fields: GivenFields<Name> = {}): Promise<AnswerTo<Name>> {
    return this.#request(name, fields, [`${name}-ok`]) as Promise<AnswerTo<Name>>
  }

  /** Fetches one message (`basic.get`); undefined if the queue is empty. Rejects as `call` does. */
  async get(
    queue: string,
    options: {
      /** True to have the broker remove the message without an acknowledgement. Default false. */
      readonly noAck?: boolean
    } = {},
  ): Promise<ReceivedMessage<'basic.get-ok'> | undefined> {
    checkOptions('get', options, ['noAck'])
    const answers = ['basic.get-ok', 'basic.get-empty']
    return this.#request('basic.get', { queue, ...options }, answers) as Promise<
      ReceivedMessage<'basic.get-ok'> | undefined
    >
  }

  /** Sends a method that has no reply, such as `basic.ack`. Throws `MQ_CLOSED` or the error that closed the channel. */
  send<Name extends SentMethod>(name: Name, fields: GivenFields<Name> = {}): void {
    this.#write((writer) => writeMethod(writer, this.number, name, allFields(name, fields)))
  }

  /** Sends `basic.ack` on an open channel, without calling `beforeWrite`. @internal */
  acknowledge(deliveryTag: number, multiple: boolean): void {
    writeMethod(this.#carrier.writer, this.number, 'basic.ack', { deliveryTag, multiple })
  }

  /**
   * Publishes a message. After `confirm.select`, the `confirmed` callback reports the outcome. Throws as `send` does.
   */
  publish(to: PublishTo, body: Uint8Array, properties: MessageProperties = {}): void {
    this.#write((writer) => {
      writer.bytes(this.#publishFrame(to))
      writeHeader(writer, this.number, properties, body.length, this.#carrier.frameBytesMax)
    })
    writeBody(this.#carrier, this.number, body)
  }

  /** Closes the channel after the replies to pending methods. Idempotent. */
  close(): Promise<void> {
    return this.#closing.run(() => this.#close())
  }

  async #close(): Promise<void> {
    if (!this.isOpen) return
    // Only `close-ok` shows that the broker has read the messages, and it sends nothing while it reads them.
    const hasWork = this.#published !== undefined || this.#waiting.length > 0
    const closed = this.call('channel.close', { replyCode: 200, replyText: 'done' })
    this.#end = mqClientError('MQ_CLOSED', `channel ${this.number} was closed`)
    // If the connection ends before `close-ok`, the channel is closed as well.
    const ended = closed.catch(() => undefined)
    await (hasWork ? ended : this.#carrier.closeDeadline.wait(ended))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Handles one complete frame. Throws `MQ_…` or `BYTES_…` on a protocol violation. @internal */
  frame(type: number, bytes: Uint8Array, start: number, end: number): void {
    if (this.#content !== undefined) {
      const message = this.#content.frame(type, bytes, start, end)
      if (message === undefined) return
      this.#content = undefined
      this.#message(message)
    } else if (type === FRAME_TYPE.METHOD) this.#method(bytes, start, end)
    else throw mqError('MQ_UNEXPECTED_FRAME', `received a frame of type ${type} without a preceding method`)
  }

  /** Called when the channel or its connection has closed. @internal */
  ended(reason: FenbuError): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#end ??= reason
    for (const { reject } of this.#waiting.splice(0)) reject(reason)
    this.#handlers.closed?.(this.#end)
  }

  #request(name: MethodName, fields: object, answers: readonly string[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#write((writer) => writeMethod(writer, this.number, name, allFields(name, fields)))
      this.#waiting.push({ answers, resolve, reject })
    })
  }

  #write(frames: (writer: ByteWriter) => void): void {
    if (this.#end) throw this.#end
    this.beforeWrite?.()
    const { writer } = this.#carrier
    const before = writer.length
    try {
      frames(writer)
    } catch (error) {
      // A partial frame would make the broker close the whole connection.
      writer.truncate(before)
      throw error
    }
  }

  /** Caches the encoded `basic.publish`, since consecutive messages usually have the same destination. */
  #publishFrame({ exchange, routingKey, mandatory = false }: PublishTo): Uint8Array {
    const last = this.#published
    if (last?.routingKey === routingKey && last.exchange === exchange && last.mandatory === mandatory)
      return last.frame
    const writer = new ByteWriter()
    const fields = { ticket: 0, exchange, routingKey, mandatory, immediate: false }
    writeMethod(writer, this.number, 'basic.publish', fields)
    const frame = writer.take()
    this.#published = { exchange, routingKey, mandatory, frame }
    return frame
  }

  #method(bytes: Uint8Array, start: number, end: number): void {
    const method = readMethod(bytes, start, end)
    if ((METHODS[method.name] as MethodSpec).content)
      this.#content = new IncomingContent(method as ReceivedMessage['method'])
    else if (method.name === 'basic.ack' || method.name === 'basic.nack')
      this.#handlers.confirmed?.(
        method.fields.deliveryTag,
        method.fields.multiple,
        method.name === 'basic.ack',
      )
    else if (method.name === 'basic.cancel') this.#handlers.cancelled?.(method.fields.consumerTag)
    else if (method.name === 'channel.close') this.#refused(method.fields)
    else this.#answered(method.name, method.name === 'basic.get-empty' ? undefined : method.fields)
  }

  #message(message: ReceivedMessage): void {
    const { name } = message.method
    if (name === 'basic.get-ok') this.#answered(name, message)
    else if (name === 'basic.return') this.#handlers.returned?.(message as ReceivedMessage<'basic.return'>)
    else this.#handlers.message?.(message as ReceivedMessage<'basic.deliver'>)
  }

  #answered(name: MethodName, answer: unknown): void {
    const at = this.#waiting.findIndex(({ answers }) => answers.includes(name))
    if (at < 0)
      throw mqError('MQ_UNEXPECTED_FRAME', `received an unexpected ${name} on channel ${this.number}`)
    this.#waiting.splice(at, 1)[0]!.resolve(answer)
    if (name !== 'channel.close-ok') return
    this.#carrier.channelClosed(this)
    this.ended(this.#end!)
  }

  #refused({ replyCode, replyText }: MethodFields<'channel.close'>): void {
    writeMethod(this.#carrier.writer, this.number, 'channel.close-ok', {})
    this.#carrier.channelClosed(this)
    this.ended(mqError(errorCodeOf(replyCode), `the broker closed the channel: ${replyCode} ${replyText}`))
  }
}
