// Every message of Nacos's gRPC API is one gRPC frame: a compression flag, a 32-bit big-endian length, and the protobuf
// message `Payload`, whose fields are all length-delimited:
//
//   2  metadata   3  the type: the simple name of a Java class, such as `InstanceRequest`
//                 7  each header, with 1 as its name and 2 as its value
//                 8  the address of the client
//   3  body       2  the fields of the class, as a JSON object
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'

const FRAME_HEADER_BYTES = 5
/** Java's client accepts 10 MiB. */
export const MESSAGE_BYTES_MAX: number = 64 * 1024 * 1024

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
  const writer = new BinaryWriter()
  const field = (number: number): BinaryWriter => writer.tag(number, WireType.LengthDelimited)

  field(2).fork()
  field(3).string(type)
  for (const [name, value] of Object.entries(headers)) {
    field(7).fork()
    field(1).string(name)
    field(2).string(value).join()
  }
  field(8).string(clientIp).join()

  field(3).fork()
  field(2).string(JSON.stringify(body)).join()
  const payload = writer.finish()

  const header = Buffer.alloc(FRAME_HEADER_BYTES)
  header.writeUInt32BE(payload.length, 1)
  return Buffer.concat([header, payload])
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
  const reader = new BinaryReader(message)
  let found: Uint8Array = message.subarray(0, 0)
  try {
    while (reader.pos < reader.len) {
      const [number, wireType] = reader.tag()
      if (number === wanted && wireType === WireType.LengthDelimited) found = reader.bytes()
      else reader.skip(wireType, number)
    }
  } catch (cause) {
    throw new MalformedMessageError('the message is not valid protobuf', { cause })
  }
  return Buffer.from(found.buffer, found.byteOffset, found.length)
}
