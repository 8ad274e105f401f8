import { ByteWriter } from '../../../bytes/index.ts'
import { type Codec, declareOutcome, RemoteError, type RemoteFailure, rpcError } from '../../core/index.ts'
import { codecNamed, UNTAGGED_MESSAGEPACK } from '../../transport/codecs.ts'

/** How a method ended, as it is kept and given to whoever asks again. */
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

/** The value of a kept answer, a fresh one each time; throws what it says if it is a failure. */
export function replayAnswer(bytes: Uint8Array): unknown {
  const kept = codec.decode(bytes, 0, bytes.length) as unknown[]
  if (kept.length === 1) return kept[0]
  const [code, outcome, message, details] = kept as [string, RemoteFailure['outcome'], string, unknown]
  throw failureError({ code, outcome, message, details })
}

/** An error that crosses as just this failure. */
export function failureError(failure: RemoteFailure): RemoteError {
  return declareOutcome(new RemoteError(failure), failure.outcome)
}

/** What is kept of an answer that cannot be. */
export function placeholderAnswer(name: string, why: string): Uint8Array {
  const error = rpcError('RPC_KEY_UNANSWERED', `${name} ran under this key, and its answer ${why}`, {
    outcome: 'executed',
  })
  const { code, outcome, message } = error
  return encodeAnswer({ type: 'failure', failure: { code, outcome, message, details: undefined } })
}

/** Bytes of the arguments; functions are known by their place only. */
export function encodeArguments(args: readonly unknown[]): Uint8Array {
  scratch.reset()
  UNTAGGED_MESSAGEPACK.encode(
    scratch,
    args.map((arg) => (typeof arg === 'function' ? null : arg)),
  )
  return scratch.view()
}
