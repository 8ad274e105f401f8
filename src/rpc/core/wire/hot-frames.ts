import type { FenbuError } from '../../../platform/base/index.ts'
import type { Codec } from '../../../platform/bytes/codec/index.ts'
import type { ByteWriter } from '../../../platform/bytes/index.ts'
import { rpcError } from '../errors/errors.ts'
import { beginFrame, encodeFrame, endFrame, HEADER_BYTES } from './frame-codec.ts'
import { FRAMES } from './frames.ts'

// Fast paths for CALL and RESULT, the two frames of every call, that allocate no object of fields. A test checks that
// they write the same bytes as `encodeFrame` and reject the same input as `decodeFrame`.

const FLAGS_AT = 5
const CALL_ID_AT = 6
const METHOD_AT = HEADER_BYTES
const TIMEOUT_AT = METHOD_AT + 2
const ATTEMPT_AT = TIMEOUT_AT + 4
const METADATA_AT = ATTEMPT_AT + 1
const ARGS_AT = METADATA_AT + 2
const VALUE_AT = HEADER_BYTES + 4

const CALL_FLAGS = Object.values(FRAMES.CALL.flags).reduce((mask, bit) => mask | bit, 0)
const RESULT_FLAGS = Object.values(FRAMES.RESULT.flags).reduce((mask, bit) => mask | bit, 0)
const NOTHING = new Uint8Array(0)

export function encodeCall(
  writer: ByteWriter,
  callId: number,
  flags: number,
  methodId: number,
  timeoutMs: number,
  attempt: number,
  metadata: Uint8Array,
  args: Uint8Array,
): void {
  const start = beginFrame(writer, FRAMES.CALL.type, flags, callId)
  writer.uint16(methodId)
  writer.uint32(timeoutMs)
  writer.uint8(attempt)
  writer.uint16(metadata.length)
  if (metadata.length > 0) writer.bytes(metadata)
  writer.bytes(args)
  endFrame(writer, start)
}

export function encodeResult(
  writer: ByteWriter,
  callId: number,
  handlerMicros: number,
  value: unknown,
  codec: Codec,
): void {
  const start = beginFrame(writer, FRAMES.RESULT.type, 0, callId)
  writer.uint32(handlerMicros)
  codec.encode(writer, value)
  endFrame(writer, start)
}

/**
 * Writes a RESULT with a flag: one that opens a stream, one whose value follows in MORE frames, or one with a
 * compressed value.
 */
export function encodeResultHead(
  writer: ByteWriter,
  callId: number,
  flag: keyof typeof FRAMES.RESULT.flags,
  handlerMicros: number,
  value: Uint8Array = NOTHING,
): void {
  encodeFrame(writer, 'RESULT', callId, FRAMES.RESULT.flags[flag], { handlerMicros, value })
}

export function frameType(bytes: Uint8Array, start: number): number {
  return bytes[start + 4]!
}

/** Call id of any frame. */
export function frameCallId(bytes: Uint8Array, start: number): number {
  return uint32(bytes, start + CALL_ID_AT)
}

/** A flyweight over the CALL frame being handled. Each connection has one and moves it from frame to frame. */
export class CallView {
  callId = 0
  flags = 0
  methodId = 0
  timeoutMs = 0
  attempt = 0
  metadataStart = 0
  argsStart = 0

  /** Throws `RPC_FRAME_INVALID`. */
  move(bytes: Uint8Array, start: number, end: number): void {
    if (end - start < ARGS_AT) throw invalid('CALL', `${end - start} bytes`)
    this.callId = frameCallId(bytes, start)
    this.flags = bytes[start + FLAGS_AT]!
    if (this.callId === 0 || (this.flags & ~CALL_FLAGS) !== 0)
      throw invalid('CALL', `call id ${this.callId}, flags ${this.flags}`)
    this.methodId = uint16(bytes, start + METHOD_AT)
    this.timeoutMs = uint32(bytes, start + TIMEOUT_AT)
    this.attempt = bytes[start + ATTEMPT_AT]!
    this.metadataStart = start + ARGS_AT
    this.argsStart = this.metadataStart + uint16(bytes, start + METADATA_AT)
    if (this.argsStart > end) throw invalid('CALL', 'metadata reaches past its end')
  }

  get idempotent(): boolean {
    return (this.flags & FRAMES.CALL.flags.idempotent) !== 0
  }

  /** True if an upload stream follows as the last argument. */
  get upload(): boolean {
    return (this.flags & FRAMES.CALL.flags.upload) !== 0
  }

  /** True if the arguments continue in MORE frames. */
  get fragment(): boolean {
    return (this.flags & FRAMES.CALL.flags.fragment) !== 0
  }

  /** True if some arguments are functions. */
  get callbacks(): boolean {
    return (this.flags & FRAMES.CALL.flags.callbacks) !== 0
  }

  /** True if the arguments are compressed. */
  get compressed(): boolean {
    return (this.flags & FRAMES.CALL.flags.compressed) !== 0
  }
}

/** Returns the offset of the value in a RESULT. Throws `RPC_FRAME_INVALID`. */
export function resultValueStart(bytes: Uint8Array, start: number, end: number): number {
  if (
    end - start < VALUE_AT ||
    (bytes[start + FLAGS_AT]! & ~RESULT_FLAGS) !== 0 ||
    frameCallId(bytes, start) === 0
  )
    throw invalid('RESULT', `${end - start} bytes, flags ${bytes[start + FLAGS_AT]}`)
  return start + VALUE_AT
}

/** Flags of a RESULT; 0 for nearly all. */
export function resultFlags(bytes: Uint8Array, start: number): number {
  return bytes[start + FLAGS_AT]!
}

export function resultHandlerMicros(bytes: Uint8Array, start: number): number {
  return uint32(bytes, start + HEADER_BYTES)
}

function uint16(bytes: Uint8Array, at: number): number {
  return bytes[at]! * 0x100 + bytes[at + 1]!
}

function uint32(bytes: Uint8Array, at: number): number {
  return bytes[at]! * 0x100_0000 + ((bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!)
}

function invalid(frame: string, what: string): FenbuError {
  return rpcError('RPC_FRAME_INVALID', `malformed ${frame} frame: ${what}`)
}
