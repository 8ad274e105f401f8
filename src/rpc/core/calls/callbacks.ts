import { ByteWriter } from '../../../bytes/index.ts'
import type { Codec } from '../codec/codec.ts'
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

/** Arguments of a callback, and its answer: they go in one frame, and hold up nobody. */
export const CALLBACK_BYTES_MAX: number = FRAMES.CALLBACK.restBytesMax
/** Functions among the arguments of one call. */
export const FUNCTIONS_MAX = 16
/** Callbacks of one call that are not answered. */
export const CALLBACKS_PER_CALL_MAX = 64
/** The same of all calls of a connection. */
export const CALLBACKS_PER_CONNECTION_MAX = 512

/**
 * The arguments of a call as they cross when some are functions: null in the place of each, and behind the last
 * argument the list of those places, which name the functions from now on.
 */
export function wireArguments(args: readonly unknown[], indexes: readonly number[]): readonly unknown[] {
  return [...args.map((argument, index) => (indexes.includes(index) ? null : argument)), indexes]
}

/** The opposite: `make` gives what stands in each place. Throws `RPC_BODY_INVALID`. */
export function argumentsWith(wireArgs: readonly unknown[], make: (index: number) => unknown): unknown[] {
  const args = wireArgs.slice(0, -1)
  const indexes: unknown = wireArgs.at(-1)
  if (!Array.isArray(indexes) || indexes.length === 0 || indexes.length > FUNCTIONS_MAX)
    throw rpcError('RPC_BODY_INVALID', `arguments with 1 to ${FUNCTIONS_MAX} functions end with their places`)
  let last = -1
  for (const index of indexes as unknown[]) {
    if (typeof index !== 'number' || !Number.isInteger(index) || index <= last || args[index] !== null)
      throw rpcError('RPC_BODY_INVALID', 'the places of functions count up, and hold null')
    args[index] = make(index)
    last = index
  }
  return args
}

/** The arguments of a callback, or its answer. Throws `RPC_VALUE_UNENCODABLE`, `RPC_PAYLOAD_TOO_LARGE`. */
export function encodeCallbackBody(codec: Codec, value: unknown): Uint8Array {
  const writer = new ByteWriter(64)
  codec.encode(writer, value)
  if (writer.length > CALLBACK_BYTES_MAX)
    throw rpcError(
      'RPC_PAYLOAD_TOO_LARGE',
      `a callback with ${writer.length} bytes in one direction; at most ${CALLBACK_BYTES_MAX} go at once, more as a stream`,
    )
  return writer.take(0)
}

/** A REPLY with what the function returned. */
export function returnedReply(callback: number, value: Uint8Array): FrameFields<'REPLY'> {
  return { callback, outcome: OUTCOMES.indexOf('executed'), code: '', message: '', value }
}

/** A REPLY with how it failed; without the details if those cannot cross. */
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

/** The error that a failed REPLY carries. Throws `RPC_FRAME_INVALID` for fields that no client writes. */
export function replyError(
  { outcome, code, message, value }: FrameFields<'REPLY'>,
  codec: Codec,
): RemoteError {
  return decodeError({ handlerMicros: 0, outcome, code, message, details: value }, codec)
}

const NOTHING = new Uint8Array(0)
