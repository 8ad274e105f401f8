// Every message of Nacos's gRPC API is one gRPC frame: a compression flag, a 32-bit big-endian length, and the protobuf
// message `Payload`, whose fields are all length-delimited:
//
//   2  metadata   3  the type: the simple name of a Java class, such as `InstanceRequest`
//                 7  each header, with 1 as its name and 2 as its value
//                 8  the address of the client
//   3  body       2  the fields of the class, as a JSON object
import { ByteWriter } from '../../bytes/index.ts'

const FRAME_HEADER_BYTES = 5
/** Java's client accepts 10 MiB. */
export const MESSAGE_BYTES_MAX: number = 64 * 1024 * 1024

/** Wire types of protobuf. */
const VARINT = 0
const LENGTH_DELIMITED = 2
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 }
const VARINT_BYTES_MAX = 10

export interface NacosMessage {
  readonly type: string
  readonly body: Readonly<Record<string, unknown>>
}

/** Bytes that are no message of Nacos. */
export class MalformedMessageError extends Error {}

export function encodeMessage(
  { type, body }: NacosMessage,
  headers: Readonly<Record<string, string>> = {},
  clientIp = '',
): Uint8Array {
  const entries = Object.entries(headers).map(([name, value]) => field(7, field(1, name), field(2, value)))
  const metadata = field(2, field(3, type), ...entries, field(8, clientIp))
  const payload = Buffer.concat([metadata, field(3, field(2, JSON.stringify(body)))])

  const header = Buffer.alloc(FRAME_HEADER_BYTES)
  header.writeUInt32BE(payload.length, 1)
  return Buffer.concat([header, payload])
}

function field(number: number, ...parts: readonly (string | Uint8Array)[]): Uint8Array {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const header = new ByteWriter(VARINT_BYTES_MAX)
  header.uint8((number << 3) | LENGTH_DELIMITED)
  header.varint(content.length)
  return Buffer.concat([header.view(), content])
}

/** Splits the bytes of one HTTP/2 stream into messages. */
export class MessageReader {
  #chunks: Uint8Array[] = []
  #bytes = 0
  /** The chunks are joined only when they have this size, so that a large message is not copied for each of them. */
  #neededBytes = FRAME_HEADER_BYTES

  /** Returns the messages that this chunk completes. Throws `MalformedMessageError`. */
  push(chunk: Uint8Array): NacosMessage[] {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    if (this.#bytes < this.#neededBytes) return []

    const messages: NacosMessage[] = []
    let rest = Buffer.concat(this.#chunks)
    for (let size = frameBytesOf(rest); rest.length >= size; size = frameBytesOf(rest)) {
      messages.push(decodePayload(rest.subarray(FRAME_HEADER_BYTES, size)))
      rest = rest.subarray(size)
    }

    this.#chunks = [rest]
    this.#bytes = rest.length
    this.#neededBytes = frameBytesOf(rest)
    return messages
  }
}

/** The size of the first frame, or of its header while that is incomplete. */
function frameBytesOf(bytes: Buffer): number {
  if (bytes.length < FRAME_HEADER_BYTES) return FRAME_HEADER_BYTES
  if (bytes[0] !== 0) throw new MalformedMessageError('the message is not an uncompressed gRPC frame')
  const length = bytes.readUInt32BE(1)
  if (length > MESSAGE_BYTES_MAX)
    throw new MalformedMessageError(`the message has ${length} bytes, and the limit is ${MESSAGE_BYTES_MAX}`)
  return FRAME_HEADER_BYTES + length
}

function decodePayload(payload: Buffer): NacosMessage {
  const type = fieldIn(fieldIn(payload, 2), 3).toString()
  const json = fieldIn(fieldIn(payload, 3), 2).toString()

  let body: unknown
  try {
    body = JSON.parse(json)
  } catch (cause) {
    throw new MalformedMessageError('the body of the message is not JSON', { cause })
  }
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new MalformedMessageError('the body of the message is not a JSON object')
  return { type, body: body as NacosMessage['body'] }
}

/** Returns a length-delimited field of a protobuf message. As in protobuf, the last one wins, and a missing one is empty. */
function fieldIn(message: Buffer, wanted: number): Buffer {
  let at = 0
  const varint = (): number => {
    let value = 0
    for (let index = 0; index < VARINT_BYTES_MAX; index++) {
      const byte = message[at++]
      if (byte === undefined) break
      value += (byte & 0x7f) * 0x80 ** index
      if (byte < 0x80) return value
    }
    throw new MalformedMessageError('the message has a malformed number')
  }

  let found = message.subarray(0, 0)
  while (at < message.length) {
    const tag = varint()
    const wireType = tag % 8
    if (wireType === VARINT) {
      varint()
      continue
    }

    const length = wireType === LENGTH_DELIMITED ? varint() : FIXED_BYTES[wireType]
    if (length === undefined) throw new MalformedMessageError(`the message has the wire type ${wireType}`)
    if (length > message.length - at) throw new MalformedMessageError('the message ends inside a field')
    if (tag === wanted * 8 + LENGTH_DELIMITED) found = message.subarray(at, at + length)
    at += length
  }
  return found
}
