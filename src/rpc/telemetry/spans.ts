import type { CallTrace } from '../client/index.ts'
import type { Metadata } from '../core/index.ts'

/** One call of a consumer that is recorded, from the moment it is made. */
export interface ConsumerSpan {
  /** What carries the trace on: travels with the call, beside its own metadata. */
  readonly carried: Metadata
  /** The call is over; told once. `error`: what it failed with. */
  ended(trace: CallTrace, error: unknown): void
}

/** Records the calls that this process makes. */
export interface ConsumerSpans {
  /**
   * `inherited`: metadata that may name the trace that the call belongs to, where no span is active. `startMs`: wall
   * clock.
   */
  start(service: string, group: string, method: string, inherited: Metadata, startMs: number): ConsumerSpan
}

/** One call that is recorded while this process handles it. */
export interface ProviderSpan {
  /** Runs a part of the handler: what it calls and records belongs to this call. */
  run<Result>(action: () => Result): Result
  /** The handler failed. */
  failed(error: unknown): void
  /** The handler has ended, and its stream if there is one; told once. */
  ended(code: string, durationMs: number): void
}

/** What is recorded of a call that a provider handles. */
export interface HandledCall {
  readonly service: string
  readonly method: string
  readonly attempt: number
  readonly metadata: Metadata
  readonly peer: string
}

/** Records the calls that this process handles. */
export interface ProviderSpans {
  /**
   * `startMs`: wall clock of its arrival. The trace that it belongs to is that of its metadata; with `active`, its
   * parent is the span that is active now, if that belongs there.
   */
  start(call: HandledCall, startMs: number, active: boolean): ProviderSpan
}
