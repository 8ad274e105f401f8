import { FRAME_HEAD_BYTES } from '../../../protocols/amqp/index.ts'

// The record format of a message in memory, in the log and in page files. From offset 12 it equals the wire format after the
// delivery tag, so a delivery is a single copy. Big-endian:
//
//   0  4  length of the record
//   4  1  flags
//   5  1  priority
//   6  6  time in ms: the TTL plus one before it is enqueued, the expiry time afterwards; 0 for no expiry
//  12  .  exchange and routing key, as short strings
//   .  1  end of the method frame
//   .  .  header frame, channel 0
//   .  .  body frame, channel 0, however many frames the publisher sent; none for an empty body

export const MESSAGE_HEAD_BYTES = 12
/** Size of class id, weight and body size, which precede the property flags. */
const HEADER_FIELDS_BYTES = 12
const FLAGS_AT = 4
const PRIORITY_AT = 5
const TIME_AT = 6

export const MESSAGE_FLAG = {
  PERSISTENT: 1,
  /** The broker wrote the message's `x-death` header. Stored messages may have such a header without this flag. */
  DEAD_LETTERED: 2,
} as const

export function isDeadLettered(bytes: Uint8Array, at: number): boolean {
  return (bytes[at + FLAGS_AT]! & MESSAGE_FLAG.DEAD_LETTERED) !== 0
}

export function markDeadLettered(bytes: Uint8Array, at: number): void {
  bytes[at + FLAGS_AT] = bytes[at + FLAGS_AT]! | MESSAGE_FLAG.DEAD_LETTERED
}

export function messageBytes(bytes: Uint8Array, at: number): number {
  return uint32(bytes, at)
}

export function priorityOf(bytes: Uint8Array, at: number): number {
  return bytes[at + PRIORITY_AT]!
}

/** Reads the 48-bit time field. */
export function timeOf(bytes: Uint8Array, at: number): number {
  const time = at + TIME_AT
  return ((bytes[time]! << 8) | bytes[time + 1]!) * 0x1_0000_0000 + uint32(bytes, time + 2)
}

export function setTime(bytes: Uint8Array, at: number, ms: number): void {
  const time = at + TIME_AT
  const high = Math.floor(ms / 0x1_0000_0000)
  bytes[time] = high >>> 8
  bytes[time + 1] = high
  setUint32(bytes, time + 2, ms)
}

export function setMessageHead(
  bytes: Uint8Array,
  at: number,
  length: number,
  flags: number,
  priority: number,
  liveMs: number,
): void {
  setUint32(bytes, at, length)
  bytes[at + FLAGS_AT] = flags
  bytes[at + PRIORITY_AT] = priority
  setTime(bytes, at, liveMs)
}

/** Offset of the method frame's end octet, after exchange and routing key. */
export function envelopeEnd(bytes: Uint8Array, at: number): number {
  const key = at + MESSAGE_HEAD_BYTES + 1 + bytes[at + MESSAGE_HEAD_BYTES]!
  return key + 1 + bytes[key]!
}

/** Offset of the content header frame. */
export function headerFrameAt(bytes: Uint8Array, at: number): number {
  return envelopeEnd(bytes, at) + 1
}

/** Offset of the property flags. The properties end one byte before `headerFrameEnd`. */
export function propertiesAt(bytes: Uint8Array, at: number): number {
  return headerFrameAt(bytes, at) + FRAME_HEAD_BYTES + HEADER_FIELDS_BYTES
}

export function headerFrameEnd(bytes: Uint8Array, at: number): number {
  const frame = headerFrameAt(bytes, at)
  return frame + FRAME_HEAD_BYTES + uint32(bytes, frame + 3) + 1
}

/** Size of the body. */
export function bodyBytes(bytes: Uint8Array, at: number): number {
  const frame = headerFrameEnd(bytes, at)
  return frame === at + messageBytes(bytes, at) ? 0 : uint32(bytes, frame + 3)
}

export function uint32(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}

export function setUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}

/** Up to this size a loop is faster than creating the view that a native copy needs. */
const LOOP_BYTES_MAX = 96

export function copyBytes(from: Uint8Array, start: number, end: number, to: Uint8Array, at: number): void {
  if (end - start > LOOP_BYTES_MAX) to.set(from.subarray(start, end), at)
  else for (let i = start, j = at; i < end; i++, j++) to[j] = from[i]!
}
