import type { Outcome } from '../../../base/index.ts'
import type { UnhealthyReason } from '../../../governance/index.ts'
import { ObserverFailures } from '../../../telemetry/index.ts'
import type { Metadata } from '../../core/index.ts'
import type { ServiceMode } from '../policy-options.ts'

/** An instance that was passed over, and why: by its connection, its answers, its breaker, or because this call had tried it. */
export interface CallTraceSkip {
  readonly instanceId: string
  readonly reason: UnhealthyReason | 'tried'
}

/** One attempt of a call; times count from the moment of the call. */
export interface CallTraceAttempt {
  /** 1 for the first. */
  readonly attempt: number
  readonly instanceId: string
  /** `host:port`. */
  readonly address: string
  /** The instance is in this process: no socket in between. */
  readonly inProcess: boolean
  readonly version: string
  readonly startedMs: number
  readonly durationMs: number
  /** Time until the request was written, such as for a connection; undefined if it never was. */
  readonly sentAfterMs: number | undefined
  /** Time in the handler as the provider says; the rest of the duration is network and queues. */
  readonly handlerMs: number | undefined
  /** `ok`, or the code of the error; `withdrawn` if another attempt of the call was faster. */
  readonly result: string
  /** Began beside another one that was under way: a hedge or a fork. */
  readonly beside: boolean
  /** Instances that were avoided when this one was chosen. */
  readonly skipped: readonly CallTraceSkip[]
}

/** Where the list of instances came from. */
export interface CallTraceLookup {
  readonly revision: number
  readonly source: 'live' | 'cached' | 'kept'
  /** Instances that fit group and version and take calls. */
  readonly instances: number
  readonly durationMs: number
}

/** The stream that a call was answered with. */
export interface CallTraceStream {
  /** Time until the provider opened it. */
  readonly openedAfterMs: number
  /** Messages that arrived. */
  readonly messages: number
}

/** What happened to one call, step by step. */
export interface CallTrace {
  readonly service: string
  readonly method: string
  readonly group: string
  /** The range of versions asked for. */
  readonly version: string
  /** Wall clock of the call, ms. */
  readonly startedMs: number
  readonly durationMs: number
  readonly timeoutMs: number
  readonly idempotent: boolean
  readonly mode: ServiceMode
  /** How long rate limits and the bulkhead made it wait. */
  readonly waitedMs: number
  /** As the caller set it: joins this call to the request it belongs to (`traceparent`, `idempotency-key`). */
  readonly metadata: Metadata
  /** Undefined if there was no list in time. */
  readonly lookup: CallTraceLookup | undefined
  readonly attempts: readonly CallTraceAttempt[]
  /** What the caller was given instead of a failure, or of a call at all (`mock`). */
  readonly degraded: 'fallback' | 'mock' | 'failsafe' | 'failback' | undefined
  /** Undefined unless the provider answered with a stream; such a call ends with its stream. */
  readonly stream: CallTraceStream | undefined
  /** `ok`, or the code of the error (`aborted` if the signal's reason has none). */
  readonly result: string
  readonly outcome: Outcome
}

/** Every finished call is published on this diagnostics channel as a `Journey` while anyone listens. */
export const CALL_TRACE_CHANNEL = 'fenbu:rpc:call'

/** Someone who wants to know of every finished call of a client; what it throws reaches no call. */
export class CallTraceListener {
  readonly #listen: (trace: CallTrace) => void
  readonly #failures: ObserverFailures = new ObserverFailures('onCallTrace')

  constructor(listen: (trace: CallTrace) => void) {
    this.#listen = listen
  }

  notify(trace: CallTrace): void {
    try {
      this.#listen(trace)
    } catch (error) {
      this.#failures.report(error)
    }
  }
}
