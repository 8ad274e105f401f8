import type { Clock } from '../../../base/index.ts'
import type { Metadata, ProvidedMethod } from '../../core/index.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { StreamWriter } from '../../transport/stream-writer.ts'
import type { CallerFunctions } from '../call/caller-function.ts'
import { type CallOwner, ServerCall } from '../call/server-call.ts'

const NO_ARGS: readonly unknown[] = []

/** A call that came as frames. */
export class ConnectionCall extends ServerCall {
  readonly callId: number
  /** As its caller wrote it. */
  timeoutMs = 0
  /** What the caller sends as its last argument. */
  upload: StreamReader | undefined
  /** What the handler answers with. */
  stream: StreamWriter | undefined
  /** Those of its arguments that are functions of the caller. */
  functions: CallerFunctions | undefined
  /** The stream waits for its consumer until then; monotonic ms. */
  stalledUntilMs: number | undefined

  constructor(
    clock: Clock,
    callId: number,
    provided: ProvidedMethod,
    idempotent: boolean,
    attempt: number,
    metadata: Metadata,
    arrivedMs: number,
    timeoutMs: number,
    peer: string,
    principal: string | undefined,
    owner: CallOwner,
  ) {
    super(
      clock,
      provided,
      NO_ARGS,
      idempotent,
      attempt,
      metadata,
      arrivedMs,
      timeoutMs,
      peer,
      principal,
      owner,
    )
    this.callId = callId
  }
}
