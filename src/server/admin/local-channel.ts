import { ByteWriter } from '../../platform/bytes/index.ts'
import {
  type AnyMethod,
  errorCodeOf,
  FRAME_BYTES_MAX,
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_OVERHEAD_BYTES,
  FRAME_TYPE,
  frameBytes,
  METHODS,
  type MessageProperties,
  type MethodFields,
  type MethodName,
  mqError,
  readMethod,
  readProperties,
  writeMethod,
  writeProperties,
} from '../../protocols/amqp/index.ts'
import { AmqpConnection, type ClientLink, type Peer } from '../broker/core/index.ts'
import type { Call } from './call.ts'

const CHANNEL = 1
/** Class id, weight and body size, which precede the properties in a content header. */
const HEADER_FIELDS_BYTES = 12
const BODY_PART_BYTES = FRAME_BYTES_MAX - FRAME_OVERHEAD_BYTES
const ZERO = { bit: false, shortstr: '', table: new Map() } as Record<string, unknown>

/** A reply of the broker, with the content of a `basic.get-ok`. */
export type Reply = AnyMethod & { properties: MessageProperties; readonly body: Uint8Array[] }

/**
 * Runs `work` on a channel of the request's user in the virtual host of its path. Changes thus pass the same checks and
 * permissions as those of an AMQP client. Unacknowledged messages are requeued afterwards.
 */
export async function withChannel<Result>(
  call: Call,
  work: (channel: LocalChannel) => Promise<Result>,
): Promise<Result> {
  const channel = new LocalChannel(call)
  try {
    await channel.call('channel.open')
    return await work(channel)
  } finally {
    channel.close()
  }
}

/** An AMQP connection inside the broker's process, with one channel and one call at a time. */
export class LocalChannel implements ClientLink {
  readonly peer: Peer = { address: 'management', isLoopback: true, certificateName: undefined }
  readonly isFull = false
  readonly #connection: AmqpConnection
  readonly #output = new ByteWriter()
  readonly #replies: Reply[] = []
  #wake: (() => void) | undefined

  constructor(call: Call) {
    const { broker, user } = call
    const host = call.host()
    if (!user.mayEnter(host.name))
      throw mqError('MQ_ACCESS_REFUSED', `access to vhost '${host.name}' refused for user '${user.name}'`)
    this.#connection = new AmqpConnection(broker, this, { user, host })
  }

  /** Sends a method and returns its reply. Fields that are left out are zero. Rejects with the broker's error. */
  call<Name extends MethodName>(name: Name, fields: Partial<MethodFields<Name>> = {}): Promise<Reply> {
    this.send(name, fields)
    return this.#reply()
  }

  send<Name extends MethodName>(name: Name, fields: Partial<MethodFields<Name>>): void {
    const zeros = Object.entries(METHODS[name].fields).map(([key, type]) => [key, ZERO[type] ?? 0])
    const writer = new ByteWriter()
    writeMethod(writer, CHANNEL, name, { ...Object.fromEntries(zeros), ...fields })
    this.#connection.frame(writer.view(), 0, writer.length)
  }

  /** Publishes a message and waits for its confirm. Returns false if it reached no queue. */
  async publish(
    exchange: string,
    routingKey: string,
    properties: MessageProperties,
    body: Uint8Array,
  ): Promise<boolean> {
    await this.call('confirm.select')
    if (this.#connection.broker.isOverloaded)
      throw mqError(
        'MQ_RESOURCE_ERROR',
        'publishers are blocked because disk or memory is short; retry later',
      )
    const header = new ByteWriter()
    header.uint16(METHODS['basic.publish'].classId)
    header.uint16(0)
    header.uint64(BigInt(body.length))
    writeProperties(header, properties)
    this.send('basic.publish', { exchange, routingKey, mandatory: true })
    this.#sendContent(FRAME_TYPE.HEADER, header.view())
    for (let at = 0; at < body.length; at += BODY_PART_BYTES)
      this.#sendContent(FRAME_TYPE.BODY, body.subarray(at, at + BODY_PART_BYTES))
    const { name } = await this.#reply()
    if (name === 'basic.nack')
      throw mqError('MQ_PRECONDITION_FAILED', 'the message was rejected: a queue is full, or the log failed')
    return name === 'basic.ack'
  }

  close(): void {
    this.#connection.closed()
  }

  // ClientLink. There is no socket to pause, because the next call is sent only after the reply.

  get writer(): ByteWriter {
    this.#wake?.()
    return this.#output
  }

  hold(): void {}

  release(): void {}

  established(): void {}

  end(): void {}

  #sendContent(type: number, payload: Uint8Array): void {
    const writer = new ByteWriter(payload.length + FRAME_OVERHEAD_BYTES)
    writer.uint8(type)
    writer.uint16(CHANNEL)
    writer.uint32(payload.length)
    writer.bytes(payload)
    writer.uint8(FRAME_END)
    this.#connection.frame(writer.view(), 0, writer.length)
  }

  async #reply(): Promise<Reply> {
    while (this.#replies.length === 0) {
      if (this.#output.length === 0)
        await new Promise<void>((resolve) => {
          this.#wake = resolve
        })
      this.#decode(this.#output.copyAndReset())
    }
    const reply = this.#replies.shift()!
    if (reply.name === 'channel.close' || reply.name === 'connection.close')
      throw mqError(errorCodeOf(reply.fields.replyCode), reply.fields.replyText.replace(/^\w+ - /, ''))
    return reply
  }

  /** The broker writes a method together with its content, so both are always complete here. */
  #decode(bytes: Uint8Array): void {
    for (let start = 0, end = 0; start < bytes.length; start = end) {
      end = start + frameBytes(bytes, start, bytes.length)
      const payload = start + FRAME_HEAD_BYTES
      if (bytes[start] === FRAME_TYPE.METHOD)
        this.#replies.push({ ...readMethod(bytes, start, end), properties: {}, body: [] })
      else if (bytes[start] === FRAME_TYPE.BODY)
        this.#replies.at(-1)!.body.push(bytes.subarray(payload, end - 1))
      else this.#replies.at(-1)!.properties = readProperties(bytes, payload + HEADER_FIELDS_BYTES, end - 1)
    }
  }
}
