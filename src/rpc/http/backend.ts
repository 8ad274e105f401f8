import type { FenbuError } from '../../base/index.ts'
import type { PeerCertificate } from '../../host/index.ts'
import type { Metadata, RemoteFailure, ServiceDescription } from '../core/index.ts'

/** What a request says of its call before its body. */
export interface CallHead {
  readonly service: string
  readonly method: string
  readonly group: string
  /** A range of versions, such as `^1.2`; `*` for all. */
  readonly version: string
  readonly metadata: Metadata
  /** Time for the whole call, its body included, ms. */
  readonly timeoutMs: number
  readonly peer: string
  readonly principal: string | undefined
}

/** The messages of a call that answers with a stream. */
export interface AnswerStream {
  /** Rejects with what the handler's iterator failed with. */
  next(): Promise<IteratorResult<unknown, unknown>>
  /** How that crosses. */
  failureOf(error: unknown): RemoteFailure
}

/** Told once of what became of a call: one of `result`, `failure` and `stream`; `failure` also after `stream`. */
export interface CallAnswer {
  /** Throws what keeps the value from crossing. */
  result(value: unknown): void
  failure(failure: RemoteFailure): void
  stream(messages: AnswerStream): void
}

/** A call that has its place among those in flight. */
export interface OpenedCall {
  /** Arguments of so many bytes are about to be decoded. Throws `RPC_OVERLOADED`. */
  hold(bytes: number): void
  /** The arguments are there: the handler starts. */
  run(args: readonly unknown[]): void
  /** Nobody takes the answer any more. A call that has not started never does. */
  abandon(reason: FenbuError): void
}

/** What a request shows of who sends it. */
export interface RequestCredentials {
  /** `host:port`. */
  readonly address: string
  readonly token: string | undefined
  readonly certificate: PeerCertificate | undefined
}

/** The process behind the door. */
export interface Backend {
  /** Whether every request has to say who sends it. */
  readonly requiresAuthentication: boolean
  /** Whom a request comes from, found out within `timeoutMs`. Rejects with `RPC_UNAUTHENTICATED`. */
  identify(credentials: RequestCredentials, timeoutMs: number): Promise<string | undefined>
  readonly draining: boolean
  /** Throws a refusal: `RPC_DRAINING`, `RPC_OVERLOADED`, `RPC_NO_SUCH_SERVICE`, `RPC_NO_SUCH_METHOD`. */
  open(head: CallHead, answer: CallAnswer): OpenedCall
  services(): readonly ServiceDescription[]
  /** In the text format of Prometheus. */
  metrics(): string
}
