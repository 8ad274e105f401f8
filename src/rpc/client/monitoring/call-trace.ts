import type { UnhealthyReason } from '../../../governance/index.ts'
import type { Outcome } from '../../../platform/base/index.ts'
import { ObserverHook } from '../../../platform/telemetry/index.ts'
import type { Metadata } from '../../core/index.ts'
import type { ServiceMode } from '../policy-options.ts'

/**
 * An instance that was skipped: because of its connection, outlier ejection or its breaker, or because this call had
 * already tried it.
 */
export interface CallTraceSkip {
  readonly instanceId: string
  readonly reason: UnhealthyReason | 'tried'
}

/** One attempt of a call. `startedMs` counts from the start of the call. */
export interface CallTraceAttempt {
  /** Attempt number, from 1. */
  readonly attempt: number
  readonly instanceId: string
  /** `host:port`. */
  readonly address: string
  /** True if the instance is in this process and the call bypassed the network. */
  readonly inProcess: boolean
  readonly version: string
  readonly startedMs: number
  readonly durationMs: number
  /** Time until the request was written, such as for connecting. Undefined if it was never written. */
  readonly sentAfterMs: number | undefined
  /** Handler time as reported by the provider. The rest of the duration is network and queueing. */
  readonly handlerMs: number | undefined
  /** `ok` or the error code. `withdrawn` if another attempt of the call finished first. */
  readonly result: string
  /** True for a hedge: the attempt started while another was in flight. */
  readonly beside: boolean
  /** Instances that were avoided when this one was chosen. */
  readonly skipped: readonly CallTraceSkip[]
}

/** The instance list that the call used. */
export interface CallTraceLookup {
  readonly revision: number
  readonly source: 'live' | 'cached' | 'kept'
  /** Number of instances that match group and version and accept calls. */
  readonly instances: number
  readonly durationMs: number
}

/** The response stream of a call. */
export interface CallTraceStream {
  /** Time until the provider opened the stream, in ms. */
  readonly openedAfterMs: number
  /** Number of messages received. */
  readonly messages: number
}

/** The record of one finished call: admission, instance lookup, attempts and result. */
export interface CallTrace {
  readonly service: string
  readonly method: string
  readonly group: string
  /** The requested version range. */
  readonly version: string
  /** Start of the call, in ms since the Unix epoch. */
  readonly startedMs: number
  readonly durationMs: number
  readonly timeoutMs: number
  readonly idempotent: boolean
  readonly mode: ServiceMode
  /** Time spent waiting for rate limits and the bulkhead, in ms. */
  readonly waitedMs: number
  /** The metadata that was sent. `traceparent` and `idempotency-key` link the call to its request. */
  readonly metadata: Metadata
  /** Undefined if no instance list arrived in time. */
  readonly lookup: CallTraceLookup | undefined
  readonly attempts: readonly CallTraceAttempt[]
  /** The kind of substitute that the caller received instead of an error, or instead of a real call (`mock`). */
  readonly degraded: 'fallback' | 'mock' | undefined
  /** Defined if the provider responded with a stream. Such a call ends with its stream. */
  readonly stream: CallTraceStream | undefined
  /** `ok` or the error code. `aborted` if the signal's reason has no code. */
  readonly result: string
  readonly outcome: Outcome
}

/** Name of the `node:diagnostics_channel` on which every finished call is published as a `CallTrace`. */
export const CALL_TRACE_CHANNEL = 'fenbu:rpc:call'

/** Wraps `onCallTrace`, so that its errors cannot fail a call. */
export class CallTraceListener {
  readonly #listen: (trace: CallTrace) => void
  readonly #hook: ObserverHook = new ObserverHook('onCallTrace')

  constructor(listen: (trace: CallTrace) => void) {
    this.#listen = listen
  }

  notify(trace: CallTrace): void {
    this.#hook.call(() => this.#listen(trace))
  }
}
