// The bytes that a store keeps for an idempotency key, in MessagePack:
//
//   form  content                                    written for
//   1     [value]                                    a value that the interceptors left as it was
//   1     [code, outcome, message, details]          an error, without interceptors
//   2     { length: 1, 0: value, final }             a value that the interceptors changed
//   2     [code, outcome, message, details, final]   an error with interceptors, or one that they changed to a value
//   2     [RPC_KEY_UNANSWERED, …, final]             a final value, where the handler's answer cannot be stored
//   3     [code, outcome, message, details, status]  an error that declares an HTTP status, wherever form 1 has an error
//   4     { length: 1, 0: value, metadata }          the caller's value, for a key without a scope
//   4     [code, …, details, status, metadata]       the caller's error, for a key without a scope; the status may be undefined
//
// Form 1 is the handler's answer, and `final` holds the caller's as the bytes of form 1. Form 2 has the `length` and the first four
// indexes of form 1, so both are read alike. The fifth element is bytes in form 2, and a number in form 3. Form 4 takes
// the place of the caller's answer, and adds the digest of the call's metadata. An answer without one matches any metadata.

import { createHash } from 'node:crypto'
import type { Codec } from '../../../platform/bytes/codec/index.ts'
import { ByteWriter } from '../../../platform/bytes/index.ts'
import { codecNamed, UNTAGGED_MESSAGEPACK } from '../../../platform/host/codecs/index.ts'
import { declareOutcome, RemoteError, type RemoteFailure } from '../../core/index.ts'

/** The result or error of a handler, or of the whole interceptor chain. */
export type Answer =
  | { readonly type: 'value'; readonly value: unknown }
  | { readonly type: 'failure'; readonly failure: RemoteFailure }

/** The answers for a replay. */
export interface StoredAnswers {
  /** The answer of `next` to the last interceptor. */
  readonly handler: Answer
  /** The answer to the caller. Undefined if that is the handler's. */
  readonly final: Answer | undefined
  /** The digest of the first call's metadata. Undefined if a repeat may have any. */
  readonly metadataDigest: string | undefined
}

type Fields = ArrayLike<unknown> & { readonly final?: unknown; readonly metadata?: unknown }

const codec: Codec = codecNamed('messagepack')
const scratch = new ByteWriter(1024)

/** Encodes an answer in form 1 or 3, or with `metadataDigest` in form 4. Returns undefined if it cannot be serialized. */
export function encodeAnswer(answer: Answer, metadataDigest: string | undefined): Uint8Array | undefined {
  if (metadataDigest === undefined)
    return encode(answer.type === 'value' ? [answer.value] : fieldsOf(answer.failure))
  if (answer.type === 'value') return encode({ length: 1, 0: answer.value, metadata: metadataDigest })

  const { code, outcome, message, details, httpStatus } = answer.failure
  return encode([code, outcome, message, details, httpStatus, metadataDigest])
}

/**
 * Combines two results of `encodeAnswer`. If both do not fit, the final one is kept. If that is missing or does not fit
 * either, an error records that the method ran.
 */
export function encodeStored(
  name: string,
  handler: Uint8Array | undefined,
  final: Uint8Array | undefined,
  maxBytes: number,
): Uint8Array {
  if (final === undefined) return encode(unanswered(name, 'cannot be serialized'))!

  if (handler !== undefined) {
    const both = Buffer.compare(handler, final) === 0 ? final : withFinal(decode(handler), final)
    if (both !== undefined && both.length <= maxBytes) return both
  }

  const fields = decode(final)
  const alone = withFinal(
    fields.length > 1 ? fields : unanswered(name, 'was stored by a newer release'),
    final,
  )
  if (alone !== undefined && alone.length <= maxBytes) return alone
  return encode(unanswered(name, `is too large to store: ${final.length} bytes, at most ${maxBytes}`))!
}

/** Decodes new copies of the stored answers. */
export function decodeStored(bytes: Uint8Array): StoredAnswers {
  const fields = decode(bytes)
  const finalBytes = fields.length === 1 ? fields.final : fields[4]
  if (!(finalBytes instanceof Uint8Array))
    return { handler: answerOf(fields), final: undefined, metadataDigest: metadataDigestIn(fields) }

  const finalFields = decode(finalBytes)
  const final = answerOf(finalFields)
  const isAlone = fields.length > 1 && fields[0] === 'RPC_KEY_UNANSWERED'
  return { handler: isAlone ? final : answerOf(fields), final, metadataDigest: metadataDigestIn(finalFields) }
}

/** Returns the value of an answer, or throws its error. */
export function settleWith(answer: Answer): unknown {
  if (answer.type === 'failure') throw failureError(answer.failure)
  return answer.value
}

/** Creates an error that is sent as exactly this failure. */
export function failureError(failure: RemoteFailure): RemoteError {
  return declareOutcome(new RemoteError(failure), failure.outcome)
}

/** Returns the digest that detects a key reused with other arguments. Throws `RPC_VALUE_UNENCODABLE`. */
export function digestOf(args: readonly unknown[]): string {
  scratch.reset()
  UNTAGGED_MESSAGEPACK.encode(scratch, args)
  return createHash('sha256').update(scratch.view()).digest('hex')
}

function withFinal(fields: Fields, final: Uint8Array): Uint8Array | undefined {
  return encode(
    fields.length === 1 ? { length: 1, 0: fields[0], final } : [...Array.from(fields).slice(0, 4), final],
  )
}

function unanswered(name: string, why: string): Fields {
  const message = `${name} ran under this key, and its result ${why}`
  return fieldsOf({ code: 'RPC_KEY_UNANSWERED', outcome: 'executed', message, details: undefined })
}

function fieldsOf({ code, outcome, message, details, httpStatus }: RemoteFailure): Fields {
  return [code, outcome, message, details, ...(httpStatus ? [httpStatus] : [])]
}

function answerOf(fields: Fields): Answer {
  if (fields.length === 1) return { type: 'value', value: fields[0] }
  const [code, outcome, message, details] = fields as [string, RemoteFailure['outcome'], string, unknown]
  const status = typeof fields[4] === 'number' && { httpStatus: fields[4] }
  return { type: 'failure', failure: { code, outcome, message, details, ...status } }
}

function metadataDigestIn(fields: Fields): string | undefined {
  const digest = fields.length === 1 ? fields.metadata : fields[5]
  return typeof digest === 'string' ? digest : undefined
}

function encode(fields: Fields): Uint8Array | undefined {
  try {
    scratch.reset()
    codec.encode(scratch, fields)
    return scratch.copyAndReset()
  } catch {
    return undefined
  }
}

function decode(bytes: Uint8Array): Fields {
  return codec.decode(bytes, 0, bytes.length) as Fields
}
