import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import {
  EMPTY_TABLE,
  type FieldTable,
  FRAME_END,
  FRAME_HEAD_BYTES,
  type PropertyChanges,
  type PropertyName,
  propertyAt,
  readTable,
  writeChangedProperties,
  writeShortString,
} from '../../../protocols/amqp/index.ts'
import {
  headerFrameAt,
  headerFrameEnd,
  MESSAGE_HEAD_BYTES,
  messageBytes,
  propertiesAt,
  setTime,
  setUint32,
} from './message.ts'

/** The headers of the message at `start`. */
export function headersOf(bytes: Uint8Array, start: number): FieldTable {
  const at = propertyOf(bytes, start, 'headers')
  return at < 0 ? EMPTY_TABLE : readTable(new ByteReader(bytes, at))
}

/** The `expiration` property of the message at `start`. */
export function expirationOf(bytes: Uint8Array, start: number): string | undefined {
  const at = propertyOf(bytes, start, 'expiration')
  return at < 0 ? undefined : textAt(bytes, at)
}

/** Returns a copy of the message at `start` with another exchange, routing key or properties. */
export function rewrittenMessage(
  bytes: Uint8Array,
  start: number,
  { exchange, routingKey }: Envelope,
  changes: PropertyChanges,
): Uint8Array {
  const writer = new ByteWriter(messageBytes(bytes, start) + 256)
  writer.range(bytes, start, start + MESSAGE_HEAD_BYTES)
  writeShortString(writer, exchange)
  writeShortString(writer, routingKey)
  writer.uint8(FRAME_END)
  const header = writer.length
  const properties = propertiesAt(bytes, start)
  const headerEnd = headerFrameEnd(bytes, start)
  // Copy the content header up to the properties: class id, weight and body size.
  writer.range(bytes, headerFrameAt(bytes, start), properties)
  writeChangedProperties(writer, bytes, properties, headerEnd - 1, changes)
  writer.setUint32At(header + 3, writer.length - header - FRAME_HEAD_BYTES)
  writer.uint8(FRAME_END)
  writer.range(bytes, headerEnd, start + messageBytes(bytes, start))
  const message = writer.take(0)
  setUint32(message, 0, message.length)
  if ('expiration' in changes) setTime(message, 0, 0)
  return message
}

/** The exchange and routing key that a message was published with. */
export interface Envelope {
  readonly exchange: string
  readonly routingKey: string
}

/** Exchange and routing key of the message at `start`. */
export function envelopeOf(bytes: Uint8Array, start: number): Envelope {
  const at = start + MESSAGE_HEAD_BYTES
  const key = at + 1 + bytes[at]!
  return { exchange: textAt(bytes, at), routingKey: textAt(bytes, key) }
}

function propertyOf(bytes: Uint8Array, start: number, name: PropertyName): number {
  return propertyAt(bytes, propertiesAt(bytes, start), headerFrameEnd(bytes, start) - 1, name)
}

const utf8 = new TextDecoder()

function textAt(bytes: Uint8Array, at: number): string {
  return utf8.decode(bytes.subarray(at + 1, at + 1 + bytes[at]!))
}
