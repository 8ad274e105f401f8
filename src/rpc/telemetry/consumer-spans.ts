import type { Attributes, Context, Histogram, Span } from '@opentelemetry/api'
import { failSpan, findOpenTelemetry, type OpenTelemetry } from '../../platform/telemetry/internal.ts'
import type { CallTrace, CallTraceAttempt } from '../client/internal.ts'
import { DURATION_BOUNDS_SECONDS, type Metadata, OK_CODE } from '../core/index.ts'
import { ATTRIBUTE, peerAttributes, resultAttributes } from './attributes.ts'
import { type CalledMethod, CalledMethods } from './called-methods.ts'
import { GuardedConsumerSpans } from './guarded-spans.ts'
import type { ConsumerSpan, ConsumerSpans } from './spans.ts'
import { METADATA_GETTER } from './trace-metadata.ts'

/** Span event for an attempt that did not succeed. */
const ATTEMPT_EVENT = 'fenbu.attempt'

const NOT_PROVIDED: readonly string[] = ['RPC_NO_SUCH_METHOD', 'RPC_NO_SUCH_SERVICE']

/** Returns undefined if no OpenTelemetry SDK is registered. */
export function consumerSpans(): ConsumerSpans | undefined {
  const found = findOpenTelemetry()
  return found && new GuardedConsumerSpans(new RecordedCalls(found))
}

class RecordedCalls implements ConsumerSpans {
  readonly telemetry: OpenTelemetry
  readonly durations: Histogram | undefined
  readonly methods: CalledMethods = new CalledMethods()

  constructor(telemetry: OpenTelemetry) {
    this.telemetry = telemetry
    this.durations = telemetry.histogram(
      'rpc.client.call.duration',
      'Measures the duration of an outgoing Remote Procedure Call (RPC).',
      DURATION_BOUNDS_SECONDS,
    )
  }

  start(service: string, group: string, method: string, inherited: Metadata, startMs: number): ConsumerSpan {
    const { api, tracer } = this.telemetry
    const active = api.context.active()
    const parent =
      api.trace.getSpan(active) === undefined
        ? api.propagation.extract(active, inherited, METADATA_GETTER)
        : active
    const called = this.methods.of(service, group, method)
    const { spanName, attributes } = called
    const span = tracer.startSpan(
      spanName,
      { kind: api.SpanKind.CLIENT, attributes, startTime: startMs },
      parent,
    )
    return new RecordedCall(this, called, span, api.trace.setSpan(parent, span), startMs)
  }
}

class RecordedCall implements ConsumerSpan {
  readonly carried: Record<string, string> = Object.create(null)
  readonly #calls: RecordedCalls
  readonly #called: CalledMethod
  readonly #span: Span
  readonly #context: Context
  readonly #startMs: number

  constructor(calls: RecordedCalls, called: CalledMethod, span: Span, context: Context, startMs: number) {
    this.#calls = calls
    this.#called = called
    this.#span = span
    this.#context = context
    this.#startMs = startMs
    calls.telemetry.api.propagation.inject(context, this.carried)
  }

  ended(trace: CallTrace, error: unknown): void {
    const { service, group, method, durationMs } = trace
    const { methods, durations } = this.#calls
    const known = !NOT_PROVIDED.includes(trace.result)
    const { attributes } = known ? this.#called : methods.unknown(this.#called, service, group)
    if (known) methods.provided(service, group, method, this.#called)
    const result = resultOf(trace)
    try {
      durations?.record(durationMs / 1000, { ...attributes, ...result }, this.#context)
      if (this.#span.isRecording()) this.#describe(trace, error, result, known)
    } finally {
      this.#span.end(this.#startMs + durationMs)
    }
  }

  #describe(trace: CallTrace, error: unknown, result: Attributes, known: boolean): void {
    const span = this.#span
    const { service, group, attempts, degraded } = trace
    const last = attempts.at(-1)
    if (last !== undefined) span.setAttributes(peerAttributes(last.address))
    span.setAttributes(result)
    if (attempts.length > 1) span.setAttribute(ATTRIBUTE.attempts, attempts.length)
    if (degraded !== undefined) span.setAttribute(ATTRIBUTE.degraded, degraded)
    for (const attempt of attempts) if (attempt.result !== 'ok') this.#addAttemptEvent(attempt)
    if (!known) this.#unname(service, group)
    if (result[ATTRIBUTE.errorType] === undefined) return
    span.setAttribute(ATTRIBUTE.outcome, trace.outcome)
    failSpan(span, error, this.#startMs + trace.durationMs)
  }

  #unname(service: string, group: string): void {
    const { spanName, attributes, original } = this.#calls.methods.unknown(this.#called, service, group)
    this.#span.updateName(spanName).setAttributes(attributes)
    this.#span.setAttribute(ATTRIBUTE.methodOriginal, original)
  }

  #addAttemptEvent({ attempt, instanceId, address, result, startedMs, durationMs }: CallTraceAttempt): void {
    this.#span.addEvent(
      ATTEMPT_EVENT,
      {
        [ATTRIBUTE.attempt]: attempt,
        [ATTRIBUTE.instance]: instanceId,
        ...peerAttributes(address),
        [ATTRIBUTE.errorType]: result,
      },
      this.#startMs + startedMs + durationMs,
    )
  }
}

/** A call that returned a substitute keeps its status code but is not marked as an error. */
function resultOf({ result, degraded }: CallTrace): Attributes {
  return resultAttributes(result === 'ok' ? OK_CODE : result, result !== 'ok' && degraded === undefined)
}
