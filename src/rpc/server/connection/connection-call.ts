import type { Clock } from '../../../platform/base/index.ts'
import type { Metadata, ProvidedMethod } from '../../core/index.ts'
import type { StreamReader } from '../../transport/stream-reader.ts'
import type { StreamWriter } from '../../transport/stream-writer.ts'
import type { CallerFunctions } from '../call/caller-function.ts'
import { type CallOwner, ServerCall } from '../call/server-call.ts'

const NO_ARGS: readonly unknown[] = []

/** A call received over the binary protocol. */
export class ConnectionCall extends ServerCall {
  readonly callId: number
  /** The timeout that the caller sent. */
  timeoutMs = 0
  /** The upload stream, passed as the last argument. */
  upload: StreamReader | undefined
  /** The response stream. */
  stream: StreamWriter | undefined
  /** Stubs of the function arguments. */
  functions: CallerFunctions | undefined
  /** Time at which a stream that waits for credit fails as stalled, in monotonic ms. */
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

  override get hasUpload(): boolean {
    return this.upload !== undefined
  }
}
