// A Triple message is one gRPC frame: a compression flag, a 32-bit big-endian length, and a protobuf wrapper whose
// fields are all length-delimited:
//
//   1  the serialization; `hessian4` means Hessian 2
//   2  each argument, or the result, as a Hessian stream of its own
//   3  the Java type of each argument, or of the result
import type { FenbuError } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { dubboError } from '../errors.ts'
import { HessianReader, objectBudget } from '../hessian/reader.ts'
import type { HessianValue } from '../hessian/value.ts'
import { HessianWriter } from '../hessian/writer.ts'

/** Identifies a fenbu consumer, which unlike Java's retries a refused call and reads exceptions of any class. */
export const USER_AGENT = 'fenbu'
export const CONTENT_TYPE = 'application/grpc+proto'
/** A response header. With it, the body is an exception although the status is 0. */
export const EXCEPTION_HEADER = 'tri-exception-code'
/** A response header by which a fenbu provider names the error code of a call that it did not run. */
export const REFUSAL_HEADER = 'fenbu-refusal'
export const PUSHBACK_HEADER = 'grpc-retry-pushback-ms'
/** Bytes that a message may have beyond `maxFrameBytes`, for its header. */
export const FRAME_HEADER_BYTES = 5

/**
 * The HTTP/2 connection window. Dubbo 3.2 drops a connection whose window reaches 0, and Dubbo 3.3 one whose window is
 * the maximum, 2^31 - 1, because it starts counting one byte too high. Both sides read every stream at once and limit
 * its size, so the window does not bound memory.
 */
export const CONNECTION_WINDOW_BYTES: number = 2 ** 30

/** The JVM allows no more parameters. */
const VALUES_MAX = 255
const SERIALIZATION = Buffer.from('hessian4')
/** Encoding is synchronous and runs no application code, so all calls share these. */
const [frame, stream] = [new ByteWriter(1024), new ByteWriter(1024)]

export interface TripleMessage {
  readonly values: readonly HessianValue[]
  /** Empty if the sender left them out. */
  readonly types: readonly string[]
}

export function encodeTriple({ values, types }: TripleMessage): Uint8Array {
  frame.reset()
  frame.uint8(0)
  frame.uint32(0)
  writeField(1, SERIALIZATION)
  for (const value of values) {
    stream.reset()
    new HessianWriter(stream).value(value)
    writeField(2, stream.view())
  }
  for (const type of types) writeField(3, Buffer.from(type))
  frame.setUint32At(1, frame.length - FRAME_HEADER_BYTES)
  return Buffer.from(frame.view())
}

function writeField(number: number, bytes: Uint8Array): void {
  frame.uint8((number << 3) | 2)
  frame.varint(bytes.length)
  frame.bytes(bytes)
}

/** Throws `DUBBO_MESSAGE_INVALID`. */
export function decodeTriple(message: Uint8Array): TripleMessage {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
  if (bytes.length < FRAME_HEADER_BYTES || bytes.readUInt32BE(1) !== bytes.length - FRAME_HEADER_BYTES)
    throw invalid(`a body of ${bytes.length} bytes is not one gRPC message; only unary calls are supported`)
  if (bytes[0] !== 0) throw invalid('the message is compressed; turn off the compressor of the peer')
  const fields: [Buffer[], Buffer[], Buffer[]] = [[], [], []]
  for (let at = FRAME_HEADER_BYTES; at < bytes.length; ) {
    const tag = bytes[at++]!
    const field = fields[(tag >> 3) - 1]
    if ((tag & 7) !== 2 || field === undefined || field.length === VALUES_MAX)
      throw invalid(
        `the wrapper has an unexpected tag ${tag}; services defined by protobuf are not supported`,
      )
    let length = 0
    for (let factor = 1, byte = 0x80; byte >= 0x80; factor *= 0x80) {
      if (at === bytes.length || factor > 2 ** 28) throw invalid('the wrapper has a malformed length')
      byte = bytes[at++]!
      length += (byte & 0x7f) * factor
    }
    if (at + length > bytes.length) throw invalid('the wrapper ends inside a field')
    field.push(bytes.subarray(at, at + length))
    at += length
  }
  const serialization = fields[0][0]?.toString('latin1', 0, 40)
  if (serialization !== 'hessian4' && serialization !== 'hessian2')
    throw invalid(`the serialization is ${JSON.stringify(serialization)}; set it to hessian2`)
  const budget = objectBudget(bytes.length)
  return {
    values: fields[1].map((value) => new HessianReader(value, budget).only()),
    types: fields[2].map((type) => type.toString()),
  }
}

function invalid(what: string): FenbuError {
  return dubboError('DUBBO_MESSAGE_INVALID', `Triple: ${what}`)
}
