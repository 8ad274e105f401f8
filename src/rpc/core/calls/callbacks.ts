import type { Codec } from '../../../platform/bytes/codec/index.ts'
import { ByteWriter } from '../../../platform/bytes/index.ts'
import { rpcError } from '../errors/errors.ts'
import {
  decodeError,
  ERROR_CODE,
  MESSAGE_CHARS_MAX,
  OUTCOMES,
  type RemoteError,
  type RemoteFailure,
  withoutDetails,
} from '../errors/remote-failure.ts'
import { FRAMES, type FrameFields } from '../wire/frames.ts'

/** Maximum size of a callback's arguments or result. Each fits one frame, so it does not delay other calls. */
export const CALLBACK_BYTES_MAX: number = FRAMES.CALLBACK.restBytesMax
/** Maximum number of function arguments in one call. */
export const FUNCTIONS_MAX = 16
/** Maximum number of pending callbacks of one call. */
export const CALLBACKS_PER_CALL_MAX = 64
/** Maximum number of pending callbacks of one connection. */
export const CALLBACKS_PER_CONNECTION_MAX = 512

/**
 * Returns the wire form of arguments that include functions. Each function is replaced by null, and the list of their
 * indexes is appended. CALLBACK frames name a function by its index.
 */
export function wireArguments(args: readonly unknown[], indexes: readonly number[]): readonly unknown[] {
  return [...args.map((argument, index) => (indexes.includes(index) ? null : argument)), indexes]
}

/** The inverse of `wireArguments`. `make` creates the function for an index. Throws `RPC_BODY_INVALID`. */
export function argumentsWith(wireArgs: readonly unknown[], make: (index: number) => unknown): unknown[] {
  const args = wireArgs.slice(0, -1)
  const indexes: unknown = wireArgs.at(-1)
  if (!Array.isArray(indexes) || indexes.length === 0 || indexes.length > FUNCTIONS_MAX)
    throw rpcError(
      'RPC_BODY_INVALID',
      `arguments with functions must end with a list of 1 to ${FUNCTIONS_MAX} indexes`,
    )
  let last = -1
  for (const index of indexes as unknown[]) {
    if (typeof index !== 'number' || !Number.isInteger(index) || index <= last || args[index] !== null)
      throw rpcError('RPC_BODY_INVALID', 'the indexes of function arguments must ascend and point to null')
    args[index] = make(index)
    last = index
  }
  return args
}

/** Encodes a callback's arguments or result. Throws `RPC_VALUE_UNENCODABLE` or `RPC_PAYLOAD_TOO_LARGE`. */
export function encodeCallbackBody(codec: Codec, value: unknown): Uint8Array {
  const writer = new ByteWriter(64)
  codec.encode(writer, value)
  if (writer.length > CALLBACK_BYTES_MAX)
    throw rpcError(
      'RPC_PAYLOAD_TOO_LARGE',
      `the arguments or result of a callback have ${writer.length} bytes; the limit is ${CALLBACK_BYTES_MAX}, so use a stream`,
    )
  return writer.take(0)
}

/** Builds a REPLY with the function's return value. */
export function returnedReply(callback: number, value: Uint8Array): FrameFields<'REPLY'> {
  return { callback, outcome: OUTCOMES.indexOf('executed'), code: '', message: '', value }
}

/** Builds a REPLY with the function's error. Details that cannot be encoded are omitted. */
export function failedReply(callback: number, failure: RemoteFailure, codec: Codec): FrameFields<'REPLY'> {
  let value: Uint8Array = NOTHING
  try {
    if (failure.details !== undefined) value = encodeCallbackBody(codec, failure.details)
  } catch (error) {
    return failedReply(callback, withoutDetails(failure, error), codec)
  }
  return {
    callback,
    outcome: OUTCOMES.indexOf(failure.outcome),
    code: ERROR_CODE.test(failure.code) ? failure.code : 'RPC_CALLBACK_FAILED',
    message: failure.message.slice(0, MESSAGE_CHARS_MAX),
    value,
  }
}

/** Decodes the error of a failed REPLY. Throws `RPC_FRAME_INVALID` for malformed fields. */
export function replyError(
  { outcome, code, message, value }: FrameFields<'REPLY'>,
  codec: Codec,
): RemoteError {
  return decodeError({ handlerMicros: 0, outcome, code, message, details: value }, codec)
}

const NOTHING = new Uint8Array(0)
