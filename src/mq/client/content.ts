import { ByteReader, type ByteWriter } from '../../bytes/index.ts'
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
} from '../core/index.ts'
import { mqClientError } from './errors.ts'

/** Methods that a broker sends with a message. */
export type ContentMethod = 'basic.deliver' | 'basic.return' | 'basic.get-ok'

/** A message as it came. */
export interface ReceivedMessage<Name extends ContentMethod = ContentMethod> {
  readonly method: Method<Name>
  readonly properties: MessageProperties
  readonly body: Uint8Array
  /** Present if the properties could not be decoded, such as text that is not UTF-8; `properties` is then empty. */
  readonly undecodable?: { readonly bytes: Uint8Array; readonly error: unknown }
}

const BASIC_CLASS = 60
/** The longest message that is taken, as long as RabbitMQ's own bound. */
const BODY_BYTES_MAX = 128 * 1024 * 1024

/**
 * Appends the header frame of a message (AMQP 0-9-1 §4.2.6.1). Throws `MQ_BODY_INVALID` for properties that do not fit
 * into one: a broker would close the connection for that, again and again.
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
    throw mqClientError('MQ_BODY_INVALID', `headers of ${bytes} bytes; the broker takes ${frameBytesMax}`)
}

/** Appends the body, in as many frames as the peer needs. */
export function writeBody(
  to: { readonly writer: ByteWriter; readonly frameBytesMax: number },
  channel: number,
  body: Uint8Array,
): void {
  const pieceBytes = to.frameBytesMax - FRAME_OVERHEAD_BYTES
  for (let from = 0; from < body.length; from += pieceBytes) {
    const { writer } = to
    const at = beginFrame(writer, FRAME_TYPE.BODY, channel)
    writer.range(body, from, Math.min(body.length, from + pieceBytes))
    endFrame(writer, at)
  }
}

/** Gathers the frames of one message. What was only announced takes no memory. */
export class IncomingContent {
  readonly #method: ReceivedMessage['method']
  #properties: MessageProperties | undefined
  #undecodable: ReceivedMessage['undecodable']
  #pieces: Uint8Array[] = []
  #missing = 0

  constructor(method: ReceivedMessage['method']) {
    this.#method = method
  }

  /** The frame in [start, end); returns the message once it is whole. Throws `MQ_…` and `BYTES_…`. */
  frame(type: number, bytes: Uint8Array, start: number, end: number): ReceivedMessage | undefined {
    const [from, to] = [start + FRAME_HEAD_BYTES, end - 1]
    if (type === FRAME_TYPE.HEADER && this.#properties === undefined) this.#header(bytes, from, to)
    else if (type === FRAME_TYPE.BODY && this.#properties !== undefined) this.#piece(bytes, from, to)
    else throw mqError('MQ_UNEXPECTED_FRAME', `a frame of type ${type} in the middle of a message`)
    if (this.#missing > 0) return undefined
    const message = { method: this.#method, properties: this.#properties!, body: joined(this.#pieces) }
    return this.#undecodable ? { ...message, undecodable: this.#undecodable } : message
  }

  #header(bytes: Uint8Array, from: number, to: number): void {
    const reader = new ByteReader(bytes, from, to)
    reader.uint32()
    this.#missing = reader.counter()
    if (this.#missing > BODY_BYTES_MAX)
      throw mqError('MQ_CONTENT_TOO_LARGE', `a message of ${this.#missing} bytes; at most ${BODY_BYTES_MAX}`)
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
      throw mqError('MQ_FRAME_ERROR', 'the body of a message is not as long as it was said to be')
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
