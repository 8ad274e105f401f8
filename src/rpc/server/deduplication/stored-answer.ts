import { ByteWriter } from '../../../bytes/index.ts'
import { type Codec, declareOutcome, RemoteError, type RemoteFailure, rpcError } from '../../core/index.ts'
import { codecNamed, UNTAGGED_MESSAGEPACK } from '../../transport/codecs.ts'

/** The result or error of a method, as stored for duplicates. */
export type StoredAnswer =
  | { readonly type: 'value'; readonly value: unknown }
  | { readonly type: 'failure'; readonly failure: RemoteFailure }

const codec: Codec = codecNamed('messagepack')
const scratch = new ByteWriter(1024)

/** Throws `RPC_VALUE_UNENCODABLE`. */
export function encodeAnswer(answer: StoredAnswer): Uint8Array {
  scratch.reset()
  if (answer.type === 'value') codec.encode(scratch, [answer.value])
  else {
    const { code, outcome, message, details } = answer.failure
    codec.encode(scratch, [code, outcome, message, details])
  }
  return scratch.copyAndReset()
}

/** Decodes a new copy of a stored result, or throws the stored error. */
export function replayAnswer(bytes: Uint8Array): unknown {
  const kept = codec.decode(bytes, 0, bytes.length) as unknown[]
  if (kept.length === 1) return kept[0]
  const [code, outcome, message, details] = kept as [string, RemoteFailure['outcome'], string, unknown]
  throw failureError({ code, outcome, message, details })
}

/** Creates an error that is sent as exactly this failure. */
export function failureError(failure: RemoteFailure): RemoteError {
  return declareOutcome(new RemoteError(failure), failure.outcome)
}

/** Encodes the error that is stored in place of a result that cannot be. */
export function placeholderAnswer(name: string, why: string): Uint8Array {
  const error = rpcError('RPC_KEY_UNANSWERED', `${name} ran under this key, and its result ${why}`, {
    outcome: 'executed',
  })
  const { code, outcome, message } = error
  return encodeAnswer({ type: 'failure', failure: { code, outcome, message, details: undefined } })
}

/** Encodes the arguments for the digest. Functions are encoded as null. */
export function encodeArguments(args: readonly unknown[]): Uint8Array {
  scratch.reset()
  UNTAGGED_MESSAGEPACK.encode(
    scratch,
    args.map((arg) => (typeof arg === 'function' ? null : arg)),
  )
  return scratch.view()
}
