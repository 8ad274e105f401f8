import { once } from 'node:events'
import { connect } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { writeTable } from '../../../src/protocols/amqp/field-table.ts'
import {
  type AnyMethod,
  channelOf,
  EMPTY_TABLE,
  type FieldTable,
  type FieldValue,
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_TYPE,
  frameBytes,
  METHODS,
  type MessageProperties,
  type MethodFields,
  type MethodName,
  type MethodSpec,
  PROTOCOL_HEADER,
  readMethod,
  readProperties,
  writeMethod,
  writeProperties,
} from '../../../src/protocols/amqp/index.ts'

/** The reply with which a broker closed a channel or a connection. */
class ClosedError extends Error {
  readonly replyCode: number
  readonly closes: 'channel' | 'connection'

  constructor(closes: 'channel' | 'connection', replyCode: number, text: string) {
    super(`${replyCode} ${text}`)
    this.closes = closes
    this.replyCode = replyCode
  }
}

export interface Message {
  readonly method: AnyMethod
  readonly fields: Readonly<Record<string, unknown>>
  readonly properties: MessageProperties
  readonly body: string
}

/** A plain object as a table. */
export function table(values: Readonly<Record<string, FieldValue>>): FieldTable {
  return new Map(Object.entries(values))
}

type Given<Name extends MethodName> = Partial<MethodFields<Name>>

/** The transport to a broker: a socket, or an in-memory link. */
export interface Transport {
  write(bytes: Uint8Array): void
  /** Stops reading; only a socket can. */
  pause?(): void
  /** Ends it; `gone` resolves. */
  destroy(): void
  readonly gone: Promise<unknown>
  /** Called with the received bytes. */
  onData: (chunk: Uint8Array) => void
}

export interface ClientOptions {
  readonly user?: string
  readonly password?: string
  readonly virtualHost?: string
  readonly mechanism?: 'PLAIN' | 'AMQPLAIN' | 'EXTERNAL' | 'ANONYMOUS'
  readonly tls?: ConnectionOptions
  /** The frame size that the client negotiates. */
  readonly frameBytesMax?: number
  readonly clientProperties?: Readonly<Record<string, FieldValue>>
  /** Default: the broker's limit. */
  readonly channelMax?: number
  /** Default none. */
  readonly heartbeatSeconds?: number
}

/** A raw AMQP test client, which can also violate the protocol. */
export class Client {
  /** The server properties from `connection.start`. */
  serverProperties: FieldTable = EMPTY_TABLE
  readonly #transport: Transport
  readonly #channels = new Map<number, Channel>()
  #rest: Buffer = Buffer.alloc(0)
  #nextChannel = 1
  #corked: Uint8Array[] | undefined

  constructor(transport: Transport) {
    this.#transport = transport
    transport.onData = (chunk) => this.#receive(chunk)
    this.#channels.set(0, new Channel(this, 0))
  }

  static async open(port: number, options: ClientOptions = {}): Promise<Client> {
    const client = new Client(await socketTo(port, options.tls))
    const handshake = client.handshake(options).then(() => true)
    if (await Promise.race([handshake, client.gone.then(() => false)])) return client
    throw new Error('the broker closed the socket during the handshake')
  }

  async handshake(options: ClientOptions = {}): Promise<void> {
    const { user = 'guest', password = 'guest', virtualHost = '/', mechanism = 'PLAIN' } = options
    const { control } = this
    this.write(PROTOCOL_HEADER)
    this.serverProperties = (await control.next('connection.start')).serverProperties
    const capabilities = table({
      authentication_failure_close: true,
      consumer_cancel_notify: true,
      'connection.blocked': true,
    })
    control.send('connection.start-ok', {
      clientProperties: table({ ...options.clientProperties, capabilities }),
      mechanism,
      response: mechanism === 'AMQPLAIN' ? bareTable(user, password) : text.encode(`\0${user}\0${password}`),
      locale: 'en_US',
    })
    const { channelMax, frameMax } = await control.next('connection.tune')
    const agreed = options.frameBytesMax ?? frameMax
    const heartbeat = options.heartbeatSeconds ?? 0
    control.send('connection.tune-ok', {
      channelMax: options.channelMax ?? channelMax,
      frameMax: agreed,
      heartbeat,
    })
    await control.call('connection.open', { virtualHost })
  }

  /** An open channel by its number. */
  at(number: number): Channel {
    return this.#channels.get(number)!
  }

  /** Once the broker has closed it, too. */
  get gone(): Promise<unknown> {
    return this.#transport.gone
  }

  /** Channel 0. */
  get control(): Channel {
    return this.#channels.get(0)!
  }

  async channel(): Promise<Channel> {
    const channel = new Channel(this, this.#nextChannel++)
    this.#channels.set(channel.number, channel)
    await channel.call('channel.open')
    return channel
  }

  write(bytes: Uint8Array): void {
    if (this.#corked) this.#corked.push(bytes)
    else this.#transport.write(bytes)
  }

  /** Sends everything that `send` writes synchronously in one write. */
  together<Result>(send: () => Result): Result {
    const chunks: Uint8Array[] = []
    this.#corked = chunks
    const result = send()
    this.#corked = undefined
    this.write(Buffer.concat(chunks))
    return result
  }

  async close(): Promise<void> {
    this.#transport.destroy()
    await this.gone
    this.endAll(new Error('the connection is closed'))
  }

  /** Rejects all pending calls after the broker has closed the connection. */
  endAll(error: Error): void {
    for (const channel of this.#channels.values()) channel.end(error)
  }

  #receive(chunk: Uint8Array): void {
    const bytes = Buffer.concat([this.#rest, chunk])
    let at = 0
    while (at < bytes.length) {
      const length = frameBytes(bytes, at, bytes.length)
      if (length === 0 || at + length > bytes.length) break
      this.#channels.get(channelOf(bytes, at))?.frame(bytes, at, at + length)
      at += length
    }
    this.#rest = bytes.subarray(at)
  }
}

const text = new TextEncoder()

/** Encodes the AMQPLAIN response: a table without its length. */
function bareTable(user: string, password: string): Uint8Array {
  const writer = new ByteWriter()
  writeTable(writer, table({ LOGIN: user, PASSWORD: password }))
  return writer.take().subarray(4)
}

export async function socketTo(port: number, tls?: ConnectionOptions): Promise<Transport> {
  const plain = connect({ host: '127.0.0.1', port, noDelay: true })
  await once(plain, 'connect')
  const socket = tls ? connectTls({ ...tls, socket: plain, host: '127.0.0.1' }) : plain
  const transport: Transport = {
    write: (bytes) => void socket.write(bytes),
    pause: () => void socket.pause(),
    destroy: () => void socket.destroy(),
    gone: new Promise((resolve) => socket.once('close', resolve)),
    onData: () => undefined,
  }
  socket.on('error', () => socket.destroy())
  socket.on('data', (chunk) => transport.onData(chunk))
  return transport
}

interface Waiting {
  readonly takes: (item: AnyMethod | Message) => boolean
  readonly resolve: (item: AnyMethod | Message) => void
  readonly reject: (error: Error) => void
}

export class Channel {
  readonly number: number
  /** Called when the broker closes the channel, before `channel.close-ok` is sent. */
  onClose: () => void = () => undefined
  readonly #client: Client
  readonly #arrived: (AnyMethod | Message)[] = []
  readonly #waiting: Waiting[] = []
  #partial: { method: AnyMethod; properties: MessageProperties; missing: number; body: Buffer } | undefined
  #closed: Error | undefined

  constructor(client: Client, number: number) {
    this.#client = client
    this.number = number
  }

  get isClosed(): boolean {
    return this.#closed !== undefined
  }

  /** Removes one of the buffered messages and returns its delivery tag, if there is any. */
  takeTag(index: number): number | undefined {
    const messages = this.#arrived.filter((item): item is Message => 'body' in item)
    const message = messages[index % messages.length]
    if (message === undefined) return undefined
    this.#arrived.splice(this.#arrived.indexOf(message), 1)
    return message.fields['deliveryTag'] as number | undefined
  }

  /** Sends a method; fields that are not given are 0, false or empty. */
  send<Name extends MethodName>(name: Name, fields: Given<Name> = {}): void {
    const writer = new ByteWriter()
    writeMethod(writer, this.number, name, filled(name, fields))
    this.#client.write(writer.take())
  }

  /** Sends a method and resolves with the fields of its answer. Rejects with `ClosedError`. */
  async call<Name extends MethodName>(name: Name, fields: Given<Name> = {}): Promise<Answer<Name>> {
    this.send(name, fields)
    const answer = name === 'basic.get' ? /^basic\.get-/ : new RegExp(`^${name.replace('.', '\\.')}-ok$`)
    return (await this.#take((item) => !('body' in item) && answer.test(item.name))) as Answer<Name>
  }

  /** The next method of that name, also if it came already. */
  async next<Name extends MethodName>(name: Name): Promise<MethodFields<Name>> {
    return (await this.#take((item) => !('body' in item) && item.name === name)) as MethodFields<Name>
  }

  /** The next message that was delivered, returned or got. */
  async message(): Promise<Message> {
    return (await this.#take((item) => 'body' in item, false)) as unknown as Message
  }

  /** Waits for the next confirm and returns it. */
  async confirmed(): Promise<string> {
    const isConfirm = (item: AnyMethod | Message): boolean =>
      !('body' in item) && (item.name === 'basic.ack' || item.name === 'basic.nack')
    return ((await this.#take(isConfirm, false)) as AnyMethod).name
  }

  /** The received messages that the test has not read yet. */
  takeMessages(): Message[] {
    const messages = this.#arrived.filter((item): item is Message => 'body' in item)
    for (const message of messages) this.#arrived.splice(this.#arrived.indexOf(message), 1)
    return messages
  }

  /** `basic.get`; undefined from an empty queue. */
  async get(queue: string, noAck = true): Promise<Message | undefined> {
    this.send('basic.get', { queue, noAck })
    const answer = await this.#take((item) => 'body' in item || item.name === 'basic.get-empty', false)
    return 'body' in answer ? (answer as Message) : undefined
  }

  publish(
    exchange: string,
    routingKey: string,
    body: string | Uint8Array,
    properties: MessageProperties = {},
    fields: Given<'basic.publish'> = {},
  ): void {
    const writer = new ByteWriter()
    writeMethod(writer, this.number, 'basic.publish', {
      ...filled('basic.publish', fields),
      exchange,
      routingKey,
    })
    const bytes = typeof body === 'string' ? new TextEncoder().encode(body) : body
    writeFrame(writer, FRAME_TYPE.HEADER, this.number, () => {
      writer.uint16(60)
      writer.uint16(0)
      writer.counter(bytes.length)
      writeProperties(writer, properties)
    })
    const pieceBytes = 100_000
    for (let at = 0; at < bytes.length; at += pieceBytes)
      writeFrame(writer, FRAME_TYPE.BODY, this.number, () =>
        writer.bytes(bytes.subarray(at, at + pieceBytes)),
      )
    this.#client.write(writer.take())
  }

  /** Returns the number of ready messages in a queue. */
  async count(queue: string): Promise<number> {
    const { messageCount } = await this.call('queue.declare', { queue, passive: true })
    return messageCount
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    const type = bytes[start]
    const payload = start + FRAME_HEAD_BYTES
    if (type === FRAME_TYPE.METHOD) {
      const method = readMethod(bytes.slice(start, end), 0, end - start)
      if ((METHODS[method.name] as MethodSpec).content)
        this.#partial = { method, properties: {}, missing: 0, body: Buffer.alloc(0) }
      else this.#method(method)
    } else if (type === FRAME_TYPE.HEADER) {
      const header = Buffer.from(bytes.slice(payload, end - 1))
      this.#partial!.missing = Number(header.readBigUInt64BE(4))
      this.#partial!.properties = readProperties(header, 12, header.length)
      this.#checkWhole()
    } else if (type === FRAME_TYPE.BODY) {
      this.#partial!.body = Buffer.concat([this.#partial!.body, bytes.slice(payload, end - 1)])
      this.#checkWhole()
    }
  }

  /** Ends the channel's input. */
  end(error: Error): void {
    this.#closed ??= error
    for (const { reject } of this.#waiting.splice(0)) reject(this.#closed)
  }

  #method(method: AnyMethod): void {
    if (method.name === 'channel.close' || method.name === 'connection.close') {
      const closes = method.name === 'channel.close' ? 'channel' : 'connection'
      const error = new ClosedError(closes, method.fields.replyCode, method.fields.replyText)
      if (closes === 'connection') this.#client.endAll(error)
      else this.end(error)
      if (closes !== 'channel') return
      this.onClose()
      this.send('channel.close-ok')
    } else this.#arrive(method)
  }

  #checkWhole(): void {
    const { method, properties, missing, body } = this.#partial!
    if (body.length < missing) return
    const fields = method.fields as unknown as Readonly<Record<string, unknown>>
    this.#arrive({ method, fields, properties, body: body.toString() })
  }

  #arrive(item: AnyMethod | Message): void {
    const index = this.#waiting.findIndex(({ takes }) => takes(item))
    if (index < 0) this.#arrived.push(item)
    else this.#waiting.splice(index, 1)[0]!.resolve(item)
  }

  async #take(
    takes: (item: AnyMethod | Message) => boolean,
    fieldsOnly = true,
  ): Promise<AnyMethod | Message> {
    const index = this.#arrived.findIndex(takes)
    const item =
      index >= 0
        ? this.#arrived.splice(index, 1)[0]!
        : await new Promise<AnyMethod | Message>((resolve, reject) => {
            if (this.#closed) reject(this.#closed)
            else this.#waiting.push({ takes, resolve, reject })
          })
    return fieldsOnly ? (item.fields as unknown as AnyMethod) : item
  }
}

type Answer<Name extends MethodName> = `${Name}-ok` extends MethodName ? MethodFields<`${Name}-ok`> : unknown

function filled<Name extends MethodName>(name: Name, fields: Given<Name>): MethodFields<Name> {
  const spec: MethodSpec = METHODS[name]
  const empty = Object.entries(spec.fields).map(([field, type]) => {
    if (type === 'bit') return [field, false]
    if (type === 'shortstr') return [field, '']
    if (type === 'longstr') return [field, new Uint8Array(0)]
    return [field, type === 'table' ? EMPTY_TABLE : 0]
  })
  return { ...Object.fromEntries(empty), ...fields } as MethodFields<Name>
}

function writeFrame(writer: ByteWriter, type: number, channel: number, payload: () => void): void {
  const at = writer.length
  writer.uint8(type)
  writer.uint16(channel)
  writer.uint32(0)
  payload()
  writer.setUint32At(at + 3, writer.length - at - FRAME_HEAD_BYTES)
  writer.uint8(FRAME_END)
}
