import { mqError } from './errors.ts'

/** `u8 type | u16 channel | u32 length | payload | u8 end` (AMQP 0-9-1 §4.2.3). */
export const FRAME_TYPE = { METHOD: 1, HEADER: 2, BODY: 3, HEARTBEAT: 8 } as const
export const FRAME_END = 0xce
/** Type, channel and length. */
export const FRAME_HEAD_BYTES = 7
/** Size of a frame's header and end octet. */
export const FRAME_OVERHEAD_BYTES = 8
/** Every peer accepts frames of this size, regardless of negotiation (§4.2.3). */
export const FRAME_BYTES_MIN = 4096
/** The largest frame size that this implementation offers and accepts. */
export const FRAME_BYTES_MAX: number = 128 * 1024
/** The largest content header frame that is accepted from a broker. */
const BROKER_HEADER_FRAME_BYTES_MAX = 4 * 1024 * 1024

/** The first bytes from a client. A server replies with them if it does not support the client's version. */
export const PROTOCOL_HEADER: Uint8Array = Uint8Array.of(0x41, 0x4d, 0x51, 0x50, 0, 0, 9, 1)
const LETTER_A = 0x41

/**
 * Returns the length of the frame at `start`, or 0 if more bytes are needed. The protocol header counts as a frame; the
 * receiver rejects it later if it is misplaced. Throws `MQ_FRAME_ERROR` for an invalid type or length.
 */
export function frameBytes(bytes: Uint8Array, start: number, end: number): number {
  return boundedFrameBytes(bytes, start, end, FRAME_BYTES_MAX)
}

/**
 * `frameBytes` for the output of a broker. A content header cannot be split, so brokers send it whole also when `x-death`, or
 * a publisher with a larger `frame_max`, has taken it over the negotiated size.
 */
export function brokerFrameBytes(bytes: Uint8Array, start: number, end: number): number {
  const bytesMax = bytes[start] === FRAME_TYPE.HEADER ? BROKER_HEADER_FRAME_BYTES_MAX : FRAME_BYTES_MAX
  return boundedFrameBytes(bytes, start, end, bytesMax)
}

function boundedFrameBytes(bytes: Uint8Array, start: number, end: number, bytesMax: number): number {
  const type = bytes[start]!
  if (type === LETTER_A) return PROTOCOL_HEADER.length
  if ((type < FRAME_TYPE.METHOD || type > FRAME_TYPE.BODY) && type !== FRAME_TYPE.HEARTBEAT)
    throw mqError('MQ_FRAME_ERROR', `unknown frame type ${type}`)
  if (end - start < FRAME_HEAD_BYTES) return 0
  const length = payloadBytes(bytes, start) + FRAME_OVERHEAD_BYTES
  if (length > bytesMax)
    throw mqError('MQ_FRAME_ERROR', `a frame of ${length} bytes exceeds the limit of ${bytesMax}`)
  return length
}

export function isProtocolHeader(bytes: Uint8Array, start: number): boolean {
  return bytes[start] === LETTER_A
}

export function channelOf(bytes: Uint8Array, start: number): number {
  return (bytes[start + 1]! << 8) | bytes[start + 2]!
}

function payloadBytes(bytes: Uint8Array, start: number): number {
  return (
    ((bytes[start + 3]! << 24) | (bytes[start + 4]! << 16) | (bytes[start + 5]! << 8) | bytes[start + 6]!) >>>
    0
  )
}
