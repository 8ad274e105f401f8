import { channel } from 'node:diagnostics_channel'
import type { AsyncContext } from '../../../platform/async-context/index.ts'
import type { Clock, Outcome } from '../../../platform/base/index.ts'
import type { Metadata } from '../../core/index.ts'
import type { ConsumerSpan } from '../../telemetry/index.ts'
import type { Request } from '../call/request.ts'
import type { Instance } from '../discovery/instance.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import {
  CALL_TRACE_CHANNEL,
  type CallTrace,
  type CallTraceAttempt,
  type CallTraceListener,
  type CallTraceSkip,
} from './call-trace.ts'

const traces = channel(CALL_TRACE_CHANNEL)

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] }

type RecordedTrace = Mutable<CallTrace> & { attempts: CallTraceAttempt[] }

/** Records one attempt. */
export class AttemptRecord {
  readonly #clock: Clock
  readonly #startMs: number
  readonly #attempt: Mutable<CallTraceAttempt>

  constructor(clock: Clock, startMs: number, attempt: Mutable<CallTraceAttempt>) {
    this.#clock = clock
    this.#startMs = startMs
    this.#attempt = attempt
  }

  sent(): void {
    this.#attempt.sentAfterMs = this.#elapsedMs()
  }

  opened(handlerMicros: number): void {
    this.#attempt.handlerMs = handlerMicros / 1000
  }

  ended(result: string, handlerMicros: number | undefined): void {
    this.#attempt.durationMs = this.#elapsedMs()
    if (handlerMicros !== undefined) this.#attempt.handlerMs = handlerMicros / 1000
    this.#attempt.result = result
  }

  #elapsedMs(): number {
    return this.#clock.monotonicMs() - this.#startMs - this.#attempt.startedMs
  }
}

/** Records the trace of one call. Created only if there is a listener, a span or a channel subscriber. */
export class CallTraceRecorder {
  readonly #clock: Clock
  readonly #listener: CallTraceListener | undefined
  readonly #span: ConsumerSpan | undefined
  readonly #context: AsyncContext
  readonly #startMs: number
  readonly #trace: RecordedTrace

  private constructor(
    clock: Clock,
    listener: CallTraceListener | undefined,
    span: ConsumerSpan | undefined,
    context: AsyncContext,
    startMs: number,
    trace: RecordedTrace,
  ) {
    this.#clock = clock
    this.#listener = listener
    this.#span = span
    this.#context = context
    this.#startMs = startMs
    this.#trace = trace
  }

  /** True if a listener, a span or a subscriber of the diagnostics channel would receive the trace of a call. */
  static hasReceiver(listener: CallTraceListener | undefined, span: ConsumerSpan | undefined): boolean {
    return listener !== undefined || span !== undefined || traces.hasSubscribers
  }

  /** Returns undefined if the trace has no receiver. */
  static start(
    clock: Clock,
    listener: CallTraceListener | undefined,
    span: ConsumerSpan | undefined,
    request: Request,
    metadata: Metadata,
    nowMs: number,
  ): CallTraceRecorder | undefined {
    if (!CallTraceRecorder.hasReceiver(listener, span)) return undefined
    const { target, method, idempotent, deadlineMs, policy } = request
    return new CallTraceRecorder(clock, listener, span, request.context, nowMs, {
      service: target.service,
      method,
      group: target.group,
      version: target.range.text,
      startedMs: clock.wallMs(),
      durationMs: 0,
      timeoutMs: Math.round(deadlineMs - nowMs),
      idempotent,
      mode: policy.choices.mode,
      waitedMs: 0,
      metadata: { ...metadata },
      lookup: undefined,
      attempts: [],
      degraded: undefined,
      stream: undefined,
      result: '',
      outcome: 'not-executed',
    })
  }

  /** The call was admitted after waiting for a rate limit or the bulkhead. */
  admitted(): void {
    this.#trace.waitedMs = this.#elapsedMs()
  }

  lookedUp(target: ServiceTarget, nowMs: number): void {
    const list = target.list
    if (list === undefined) return
    this.#trace.lookup = {
      revision: list.revision,
      source: list.source,
      instances: target.policies.members.length,
      durationMs: nowMs - this.#startMs,
    }
  }

  attempt(
    attempt: number,
    instance: Instance,
    version: string,
    beside: boolean,
    skipped: readonly CallTraceSkip[],
    nowMs: number,
  ): AttemptRecord {
    const made: CallTraceAttempt = {
      attempt,
      instanceId: instance.id,
      address: instance.channel.name,
      inProcess: instance.channel.inProcess,
      version,
      startedMs: nowMs - this.#startMs,
      durationMs: 0,
      sentAfterMs: undefined,
      handlerMs: undefined,
      result: '',
      beside,
      skipped,
    }
    this.#trace.attempts.push(made)
    return new AttemptRecord(this.#clock, this.#startMs, made)
  }

  opened(): void {
    this.#trace.stream = { openedAfterMs: this.#elapsedMs(), messages: 0 }
  }

  streamed(messages: number): void {
    if (this.#trace.stream) this.#trace.stream = { ...this.#trace.stream, messages }
  }

  degraded(how: CallTrace['degraded']): void {
    this.#trace.degraded = how
  }

  ended(result: string, outcome: Outcome, error?: unknown): void {
    this.#trace.durationMs = this.#elapsedMs()
    this.#trace.result = result
    this.#trace.outcome = outcome
    this.#context.run(() => {
      this.#span?.ended(this.#trace, error)
      traces.publish(this.#trace)
      this.#listener?.notify(this.#trace)
    })
  }

  #elapsedMs(): number {
    return this.#clock.monotonicMs() - this.#startMs
  }
}
