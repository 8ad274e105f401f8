import type { FenbuError } from '../../platform/base/index.ts'
import type { PeerCertificate } from '../../platform/host/index.ts'
import type { Metadata, RemoteFailure, ServiceTable } from '../core/index.ts'

/** The description of a call that is known before the request body is read. */
export interface CallHead {
  readonly service: string
  readonly method: string
  readonly group: string
  /** A range of versions, such as `^1.2`; `*` for all. */
  readonly version: string
  readonly metadata: Metadata
  /** Timeout of the whole call, including reading the body, in ms. */
  readonly timeoutMs: number
  readonly peer: string
  readonly principal: string | undefined
}

/** The messages of a streaming response. */
export interface AnswerStream {
  /** Rejects with the error of the handler's iterator. */
  next(): Promise<IteratorResult<unknown, unknown>>
  /** Converts that error to its wire form. */
  failureOf(error: unknown): RemoteFailure
}

/**
 * Receives the response of a call: exactly one of `result`, `failure` and `stream`. `failure` may also follow `stream`.
 */
export interface CallAnswer {
  /** Throws if the value cannot be sent. */
  result(value: unknown): void
  /** `thrown` is the handler's error, if there is one. It may hold what must stay hidden from the caller. */
  failure(failure: RemoteFailure, thrown?: unknown): void
  stream(messages: AnswerStream): void
}

/** A call that has been admitted and counts as in flight. */
export interface OpenedCall {
  /** Reserves memory for arguments that are about to be decoded. Throws `RPC_OVERLOADED`. */
  hold(bytes: number): void
  /** Starts the handler. */
  run(args: readonly unknown[]): void
  /** Cancels the call. If the handler has not started, it never will. */
  abandon(reason: FenbuError): void
}

/** The evidence of a request's identity. */
export interface RequestCredentials {
  /** `host:port`. */
  readonly address: string
  readonly token: string | undefined
  readonly certificate: PeerCertificate | undefined
}

/** The answers to the probes of an orchestrator. */
export interface ProcessHealth {
  readonly live: boolean
  readonly ready: boolean
}

/** The state of the process behind the HTTP endpoint. */
export interface Lifecycle {
  health(): ProcessHealth
  /** True if the call's service is missing in its group and version, but the process is still starting and may provide it. */
  expects(head: CallHead): boolean
  /** Waits while the service is expected, at most `timeoutMs`. Resolves with the rest of that time, at least 1 ms. */
  awaitService(head: CallHead, timeoutMs: number): Promise<number>
}

/** The provider behind the HTTP endpoint. */
export interface Backend {
  /** True if every request must be authenticated. */
  readonly requiresAuthentication: boolean
  /** Returns the principal of a request within `timeoutMs`. Rejects with `RPC_UNAUTHENTICATED`. */
  identify(credentials: RequestCredentials, timeoutMs: number): Promise<string | undefined>
  readonly draining: boolean
  /**
   * Admits a call. Throws a rejection, such as `RPC_DRAINING`, `RPC_OVERLOADED`, `RPC_NO_SUCH_SERVICE` or
   * `RPC_NO_SUCH_METHOD`.
   */
  open(head: CallHead, answer: CallAnswer): OpenedCall
  /** The services that `GET /` and `GET /openapi.json` describe. Undefined with `reflection: false`. */
  readonly reflected: Pick<ServiceTable, 'all' | 'find'> | undefined
  /** Returns the metrics in the Prometheus text format. */
  metrics(): string
}
