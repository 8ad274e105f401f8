import {
  errorMessage,
  FenbuError,
  type Outcome,
  recogniseAcrossCopies,
} from '../../../platform/base/index.ts'
import { isPublicError } from '../../../platform/base/internal.ts'
import type { Codec } from '../../../platform/bytes/codec/index.ts'
import type { ByteWriter } from '../../../platform/bytes/index.ts'
import { beginFrame, endFrame } from '../wire/frame-codec.ts'
import { FRAMES, type FrameFields } from '../wire/frames.ts'
import { rpcError } from './errors.ts'

export const OUTCOMES: readonly Outcome[] = ['not-executed', 'executed', 'unknown']
/** The format of an error code. */
export const ERROR_CODE: RegExp = /^[A-Z][A-Z0-9_]{0,99}$/
export const MESSAGE_CHARS_MAX = 4096

/** The wire form of an error. It never includes a stack or a class name. */
export interface RemoteFailure {
  readonly code: string
  readonly outcome: Outcome
  readonly message: string
  /** Plain data that the provider attached. */
  readonly details: unknown
  /** The status that the error's definition declares. Only the HTTP endpoint sends it. */
  readonly httpStatus?: number
}

/** An error received from another process, with the data that it attached in `details`. */
export class RemoteError extends FenbuError {
  static {
    recogniseAcrossCopies(RemoteError, 'RemoteError')
  }

  readonly details: unknown
  readonly #httpStatus: number | undefined

  constructor(
    failure: RemoteFailure,
    options: {
      /** The error that caused this one. */
      readonly cause?: unknown
    } = {},
  ) {
    super(failure.code, failure.outcome, failure.message, options)
    this.details = failure.details
    this.#httpStatus = failure.httpStatus
  }

  /** The `httpStatus` of a defined error that its own provider has rebuilt, as for an idempotency key. Undefined on a consumer. */
  get declaredStatus(): number | undefined {
    return this.#httpStatus
  }

  /** @internal For `withOverallOutcome`. */
  withUnknownOutcome(message: string, cause: unknown): RemoteError {
    return new RemoteError({ code: this.code, outcome: 'unknown', message, details: this.details }, { cause })
  }
}

/** Appends an ERROR frame. `elsewhere` means that the handler did not run and another instance may take the call. */
export function encodeError(
  writer: ByteWriter,
  callId: number,
  failure: RemoteFailure,
  elsewhere: boolean,
  handlerMicros: number,
  codec: Codec,
): void {
  const start = beginFrame(writer, FRAMES.ERROR.type, elsewhere ? FRAMES.ERROR.flags.elsewhere : 0, callId)
  writer.uint32(handlerMicros)
  writer.uint8(OUTCOMES.indexOf(failure.outcome))
  const code = ERROR_CODE.test(failure.code) ? failure.code : 'RPC_INTERNAL'
  writer.uint8(code.length)
  writer.utf8(code)
  const at = writer.length
  writer.uint16(0)
  const bytes = writer.utf8(failure.message.slice(0, MESSAGE_CHARS_MAX))
  writer.setUint8At(at, bytes >> 8)
  writer.setUint8At(at + 1, bytes & 0xff)
  if (failure.details !== undefined) codec.encode(writer, failure.details)
  endFrame(writer, start)
}

/** Decodes an ERROR frame. Throws `RPC_FRAME_INVALID` for malformed fields. */
export function decodeError(fields: FrameFields<'ERROR'>, codec: Codec): RemoteError {
  const outcome = OUTCOMES[fields.outcome]
  if (outcome === undefined || !ERROR_CODE.test(fields.code))
    throw rpcError(
      'RPC_FRAME_INVALID',
      `ERROR with outcome ${fields.outcome} and code ${JSON.stringify(fields.code)}`,
    )
  const bytes = fields.details
  const details = bytes.length === 0 ? undefined : codec.decode(bytes, 0, bytes.length)
  return new RemoteError({ code: fields.code, outcome, message: fields.message, details })
}

/** The failure to send when encoding its details threw `error`: without them, and with the reason in its message. */
export function withoutDetails(failure: RemoteFailure, error: unknown): RemoteFailure {
  // Any other error comes from a getter or `toJSON` of the application, and its text stays in this process.
  const reason = isPublicError(error) ? `: ${errorMessage(error)}` : ''
  return {
    ...failure,
    message: `${failure.message} (the error's data was not sent${reason})`,
    details: undefined,
  }
}
