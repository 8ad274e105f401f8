// A Triple message is one gRPC frame: a compression flag, a 32-bit big-endian length, and a protobuf wrapper whose
// fields are all length-delimited:
//
//   1  the serialization; `hessian4` means Hessian 2
//   2  each argument, or the result, as a Hessian stream of its own
//   3  the Java type of each argument, or of the result
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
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
const EMPTY_HEADER = new Uint8Array(FRAME_HEADER_BYTES)
/** Encoding is synchronous and runs no application code, so all calls share this writer. */
const stream = new ByteWriter(1024)

export interface TripleMessage {
  readonly values: readonly HessianValue[]
  /** Empty if the sender left them out. */
  readonly types: readonly string[]
}

export function encodeTriple({ values, types }: TripleMessage): Uint8Array {
  const writer = new BinaryWriter().raw(EMPTY_HEADER)
  writer.tag(1, WireType.LengthDelimited).string('hessian4')
  for (const value of values) {
    stream.reset()
    new HessianWriter(stream).value(value)
    writer.tag(2, WireType.LengthDelimited).bytes(stream.view())
  }
  for (const type of types) writer.tag(3, WireType.LengthDelimited).string(type)

  const frame = Buffer.from(writer.finish())
  frame.writeUInt32BE(frame.length - FRAME_HEADER_BYTES, 1)
  return frame
}

/** Throws `DUBBO_MESSAGE_INVALID`. */
export function decodeTriple(message: Uint8Array): TripleMessage {
  const bytes = Buffer.from(message.buffer, message.byteOffset, message.length)
  if (bytes.length < FRAME_HEADER_BYTES || bytes.readUInt32BE(1) !== bytes.length - FRAME_HEADER_BYTES)
    throw invalid(`a body of ${bytes.length} bytes is not one gRPC message; only unary calls are supported`)
  if (bytes[0] !== 0) throw invalid('the message is compressed; turn off the compressor of the peer')
  const fields = fieldsOf(bytes.subarray(FRAME_HEADER_BYTES))
  const serialization = fields[0][0]?.toString('latin1', 0, 40)
  if (serialization !== 'hessian4' && serialization !== 'hessian2')
    throw invalid(`the serialization is ${JSON.stringify(serialization)}; set it to hessian2`)
  const budget = objectBudget(bytes.length)
  return {
    values: fields[1].map((value) => new HessianReader(value, budget).only()),
    types: fields[2].map((type) => type.toString()),
  }
}

/** The values of the fields 1 to 3 of a wrapper. */
function fieldsOf(wrapper: Buffer): [Buffer[], Buffer[], Buffer[]] {
  const fields: [Buffer[], Buffer[], Buffer[]] = [[], [], []]
  const reader = new BinaryReader(wrapper)
  while (reader.pos < reader.len) {
    const [number, wireType] = parsed(() => reader.tag())
    const field = fields[number - 1]
    if (wireType !== WireType.LengthDelimited || field === undefined || field.length === VALUES_MAX)
      throw invalid(
        `the wrapper has an unexpected field ${number}; services defined by protobuf are not supported`,
      )
    const { buffer, byteOffset, length } = parsed(() => reader.bytes())
    field.push(Buffer.from(buffer, byteOffset, length))
  }
  return fields
}

function parsed<Value>(read: () => Value): Value {
  try {
    return read()
  } catch (cause) {
    throw invalid('the wrapper is not valid protobuf', cause)
  }
}

function invalid(what: string, cause?: unknown): FenbuError {
  return dubboError('DUBBO_MESSAGE_INVALID', `Triple: ${what}`, { cause })
}
