import type { CallTrace } from '../client/internal.ts'
import type { Metadata } from '../core/index.ts'

/** The span of an outgoing call. */
export interface ConsumerSpan {
  /** The trace context to send in the call's metadata. */
  readonly carried: Metadata
  /** Ends the span. Called once. `error` is the call's error, if any. */
  ended(trace: CallTrace, error: unknown): void
}

/** Creates spans for outgoing calls. */
export interface ConsumerSpans {
  /** Starts a span. If no span is active, the parent is extracted from `inherited`. `startMs` is wall-clock time. */
  start(service: string, group: string, method: string, inherited: Metadata, startMs: number): ConsumerSpan
}

/** The span of an incoming call. */
export interface ProviderSpan {
  /** Runs handler code with this span active. */
  run<Result>(action: () => Result): Result
  /** The handler failed. */
  failed(error: unknown): void
  /** Ends the span after the handler and its stream have ended. Called once. */
  ended(code: string, durationMs: number): void
}

/** The fields of an incoming call that its span records. */
export interface HandledCall {
  readonly service: string
  readonly method: string
  readonly attempt: number
  readonly metadata: Metadata
  readonly peer: string
}

/** Creates spans for incoming calls. */
export interface ProviderSpans {
  /**
   * Starts a span in the trace that the metadata names. With `active`, the active span becomes its parent if it belongs
   * to that trace. `startMs` is the wall-clock arrival time.
   */
  start(call: HandledCall, startMs: number, active: boolean): ProviderSpan
}
