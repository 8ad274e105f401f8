import { ByteReader, type ByteWriter } from '../../platform/bytes/index.ts'
import {
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_OVERHEAD_BYTES,
  FRAME_TYPE,
  type MessageProperties,
  type Method,
  mqError,
  readProperties,
  writeProperties,
} from '../../protocols/amqp/index.ts'
import { mqClientError } from '../errors.ts'

/** Methods from the broker that carry a message. */
export type ContentMethod = 'basic.deliver' | 'basic.return' | 'basic.get-ok'

/** A received message, with the method that carried it. */
export interface ReceivedMessage<Name extends ContentMethod = ContentMethod> {
  readonly method: Method<Name>
  readonly properties: MessageProperties
  readonly body: Uint8Array
  /** Present if the properties could not be decoded, such as text that is not UTF-8; `properties` is then empty. */
  readonly undecodable?: { readonly bytes: Uint8Array; readonly error: unknown }
}

const BASIC_CLASS = 60
/** Largest accepted body: RabbitMQ 3's default `max_message_size`. */
const BODY_BYTES_MAX = 128 * 1024 * 1024

/**
 * Appends the content header frame (AMQP 0-9-1 4.2.6.1). Throws `MQ_BODY_INVALID` if the properties do not fit into
 * one frame: the broker would close the connection, and again after every resend.
 */
export function writeHeader(
  writer: ByteWriter,
  channel: number,
  properties: MessageProperties,
  bodyBytes: number,
  frameBytesMax: number,
): void {
  const at = beginFrame(writer, FRAME_TYPE.HEADER, channel)
  writer.uint16(BASIC_CLASS)
  writer.uint16(0)
  writer.counter(bodyBytes)
  writeProperties(writer, properties)
  endFrame(writer, at)
  const bytes = writer.length - at
  if (bytes > frameBytesMax)
    throw mqClientError(
      'MQ_BODY_INVALID',
      `the message properties take ${bytes} bytes, but a frame holds at most ${frameBytesMax}; use smaller headers`,
    )
}

/** Appends the body, split into frames of the negotiated size. */
export function writeBody(
  to: { readonly writer: ByteWriter; readonly frameBytesMax: number },
  channel: number,
  body: Uint8Array,
): void {
  const pieceBytes = to.frameBytesMax - FRAME_OVERHEAD_BYTES
  for (let from = 0; from < body.length; from += pieceBytes) {
    const { writer } = to
    const at = beginFrame(writer, FRAME_TYPE.BODY, channel)
    writer.bytes(body.length <= pieceBytes ? body : body.subarray(from, from + pieceBytes))
    endFrame(writer, at)
  }
}

/** Assembles one message from its header and body frames. Allocates only for bytes that have arrived. */
export class IncomingContent {
  readonly #method: ReceivedMessage['method']
  #properties: MessageProperties | undefined
  #undecodable: ReceivedMessage['undecodable']
  #pieces: Uint8Array[] = []
  #missing = 0

  constructor(method: ReceivedMessage['method']) {
    this.#method = method
  }

  /** Takes the frame in [start, end); returns the message once it is complete. Throws `MQ_…` and `BYTES_…`. */
  frame(type: number, bytes: Uint8Array, start: number, end: number): ReceivedMessage | undefined {
    const [from, to] = [start + FRAME_HEAD_BYTES, end - 1]
    if (type === FRAME_TYPE.HEADER && this.#properties === undefined) this.#header(bytes, from, to)
    else if (type === FRAME_TYPE.BODY && this.#properties !== undefined) this.#piece(bytes, from, to)
    else throw mqError('MQ_UNEXPECTED_FRAME', `received a frame of type ${type} in the middle of a message`)
    if (this.#missing > 0) return undefined
    const message = { method: this.#method, properties: this.#properties!, body: joined(this.#pieces) }
    return this.#undecodable ? { ...message, undecodable: this.#undecodable } : message
  }

  #header(bytes: Uint8Array, from: number, to: number): void {
    const reader = new ByteReader(bytes, from, to)
    reader.uint32()
    this.#missing = reader.counter()
    if (this.#missing > BODY_BYTES_MAX)
      throw mqError(
        'MQ_CONTENT_TOO_LARGE',
        `received a message of ${this.#missing} bytes; the limit is ${BODY_BYTES_MAX}`,
      )
    try {
      this.#properties = readProperties(bytes, reader.offset, to)
    } catch (error) {
      // The publisher chose these bytes. Dropping the connection would only bring the same message again.
      this.#properties = {}
      this.#undecodable = { bytes: Uint8Array.from(bytes.subarray(reader.offset, to)), error }
    }
  }

  #piece(bytes: Uint8Array, from: number, to: number): void {
    this.#missing -= to - from
    if (this.#missing < 0 || to === from)
      throw mqError('MQ_FRAME_ERROR', 'the length of a message body differs from its content header')
    this.#pieces.push(bytes.slice(from, to))
  }
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  if (pieces.length === 1) return pieces[0]!
  const whole = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0))
  let at = 0
  for (const piece of pieces) {
    whole.set(piece, at)
    at += piece.length
  }
  return whole
}

function beginFrame(writer: ByteWriter, type: number, channel: number): number {
  const at = writer.length
  writer.uint8(type)
  writer.uint16(channel)
  writer.uint32(0)
  return at
}

function endFrame(writer: ByteWriter, at: number): void {
  writer.setUint32At(at + 3, writer.length - at - FRAME_HEAD_BYTES)
  writer.uint8(FRAME_END)
}
