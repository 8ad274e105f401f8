import type { ByteWriter } from '../../../platform/bytes/index.ts'
import {
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_OVERHEAD_BYTES,
  FRAME_TYPE,
} from '../../../protocols/amqp/index.ts'
import {
  envelopeEnd,
  headerFrameAt,
  headerFrameEnd,
  MESSAGE_HEAD_BYTES,
  messageBytes,
  uint32,
} from './message.ts'

/** Encodes `basic.deliver` up to the delivery tag, which is the same for all messages of a consumer. */
export function deliverHead(consumerTag: Uint8Array): Uint8Array {
  return Uint8Array.of(0, 60, 0, 60, consumerTag.length, ...consumerTag)
}

/** Writes `basic.deliver` with its content. */
export function writeDelivery(
  writer: ByteWriter,
  channel: number,
  head: Uint8Array,
  tag: number,
  isRedelivered: boolean,
  bytes: Uint8Array,
  start: number,
  frameBytesMax: number,
): void {
  const at = beginMethod(writer, channel)
  writer.range(head, 0, head.length)
  writer.uint32(Math.floor(tag / 0x1_0000_0000))
  writer.uint32(tag >>> 0)
  writer.uint8(isRedelivered ? 1 : 0)
  writeRecord(writer, at, channel, bytes, start, frameBytesMax)
}

/** Writes `basic.get-ok` with its content. */
export function writeGetOk(
  writer: ByteWriter,
  channel: number,
  tag: number,
  isRedelivered: boolean,
  messageCount: number,
  bytes: Uint8Array,
  start: number,
  frameBytesMax: number,
): void {
  const at = beginMethod(writer, channel)
  writer.uint32(GET_OK)
  writer.counter(tag)
  writer.boolean(isRedelivered)
  writer.range(bytes, start + MESSAGE_HEAD_BYTES, envelopeEnd(bytes, start))
  writer.uint32(messageCount)
  writer.setUint32At(at + 3, writer.length - at - FRAME_HEAD_BYTES)
  writer.uint8(FRAME_END)
  writeContent(writer, channel, bytes, start, frameBytesMax)
}

/** Writes `basic.return` with its content. */
export function writeReturn(
  writer: ByteWriter,
  channel: number,
  replyCode: number,
  replyText: string,
  bytes: Uint8Array,
  start: number,
  frameBytesMax: number,
): void {
  const at = beginMethod(writer, channel)
  writer.uint32(RETURN)
  writer.uint16(replyCode)
  writer.uint8(replyText.length)
  writer.utf8(replyText)
  writeRecord(writer, at, channel, bytes, start, frameBytesMax)
}

const GET_OK = (60 << 16) | 71
const RETURN = (60 << 16) | 50

function beginMethod(writer: ByteWriter, channel: number): number {
  const at = writer.length
  writer.uint8(FRAME_TYPE.METHOD)
  writer.uint16(channel)
  writer.uint32(0)
  return at
}

/**
 * Writes exchange, routing key and content to finish a method. This is a single copy if the body fits into one frame.
 */
function writeRecord(
  writer: ByteWriter,
  methodAt: number,
  channel: number,
  bytes: Uint8Array,
  start: number,
  frameBytesMax: number,
): void {
  const from = start + MESSAGE_HEAD_BYTES
  const end = start + messageBytes(bytes, start)
  const header = headerFrameAt(bytes, start)
  const body = headerFrameEnd(bytes, start)
  const to = writer.length
  writer.setUint32At(methodAt + 3, to + header - 1 - from - methodAt - FRAME_HEAD_BYTES)
  if (end - body > frameBytesMax) {
    writer.range(bytes, from, header)
    writeContent(writer, channel, bytes, start, frameBytesMax)
    return
  }
  writer.range(bytes, from, end)
  setChannel(writer, to + header - from, channel)
  if (body < end) setChannel(writer, to + body - from, channel)
}

/** Writes the content header and the body, split by the negotiated frame size. */
function writeContent(
  writer: ByteWriter,
  channel: number,
  bytes: Uint8Array,
  start: number,
  frameBytesMax: number,
): void {
  const header = headerFrameAt(bytes, start)
  const body = headerFrameEnd(bytes, start)
  const headerAt = writer.length
  writer.range(bytes, header, body)
  setChannel(writer, headerAt, channel)
  if (body === start + messageBytes(bytes, start)) return
  const end = body + FRAME_HEAD_BYTES + uint32(bytes, body + 3)
  for (let at = body + FRAME_HEAD_BYTES; at < end; ) {
    const next = Math.min(end, at + frameBytesMax - FRAME_OVERHEAD_BYTES)
    writer.uint8(FRAME_TYPE.BODY)
    writer.uint16(channel)
    writer.uint32(next - at)
    writer.range(bytes, at, next)
    writer.uint8(FRAME_END)
    at = next
  }
}

function setChannel(writer: ByteWriter, frameAt: number, channel: number): void {
  writer.setUint8At(frameAt + 1, channel >>> 8)
  writer.setUint8At(frameAt + 2, channel & 0xff)
}
