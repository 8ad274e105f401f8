import type { Attributes, Context, Histogram, Span } from '@opentelemetry/api'
import { failSpan, findOpenTelemetry, type OpenTelemetry } from '../../platform/telemetry/internal.ts'
import { DURATION_BOUNDS_SECONDS, OK_CODE } from '../core/index.ts'
import { ATTRIBUTE, methodName, peerAttributes, resultAttributes, SYSTEM } from './attributes.ts'
import { GuardedProviderSpans } from './guarded-spans.ts'
import type { HandledCall, ProviderSpan, ProviderSpans } from './spans.ts'
import { METADATA_GETTER } from './trace-metadata.ts'

/** Returns undefined if no OpenTelemetry SDK is registered. */
export function providerSpans(): ProviderSpans | undefined {
  const found = findOpenTelemetry()
  return found && new GuardedProviderSpans(new RecordedHandling(found))
}

class RecordedHandling implements ProviderSpans {
  readonly telemetry: OpenTelemetry
  readonly durations: Histogram | undefined

  constructor(telemetry: OpenTelemetry) {
    this.telemetry = telemetry
    this.durations = telemetry.histogram(
      'rpc.server.call.duration',
      'Measures the duration of an incoming Remote Procedure Call (RPC).',
      DURATION_BOUNDS_SECONDS,
    )
  }

  start(
    { service, method, attempt, metadata, peer }: HandledCall,
    startMs: number,
    active: boolean,
  ): ProviderSpan {
    const { api, tracer } = this.telemetry
    // Start from the root context: the active one may date from when the connection was opened.
    const named = api.propagation.extract(api.ROOT_CONTEXT, metadata, METADATA_GETTER)
    const parent = active ? this.#closest(named) : named
    const name = methodName(service, method)
    const attributes: Attributes = { [ATTRIBUTE.system]: SYSTEM, [ATTRIBUTE.method]: name }
    const span = tracer.startSpan(
      name,
      {
        kind: api.SpanKind.SERVER,
        attributes: {
          ...attributes,
          ...peerAttributes(peer),
          ...(attempt > 1 && { [ATTRIBUTE.attempt]: attempt }),
        },
        startTime: startMs,
      },
      parent,
    )
    return new HandledSpan(this, attributes, span, api.trace.setSpan(parent, span), startMs)
  }

  /**
   * Returns the active context if its span belongs to the caller's trace or, without a caller's trace, is still
   * recording.
   */
  #closest(named: Context): Context {
    const { trace, context } = this.telemetry.api
    const around = context.active()
    const span = trace.getSpan(around)
    if (span === undefined) return named
    const given = trace.getSpanContext(named)
    const fits = given === undefined ? span.isRecording() : span.spanContext().traceId === given.traceId
    return fits ? around : named
  }
}

class HandledSpan implements ProviderSpan {
  readonly #handling: RecordedHandling
  readonly #attributes: Attributes
  readonly #span: Span
  readonly #context: Context
  readonly #startMs: number
  #error: unknown

  constructor(
    handling: RecordedHandling,
    attributes: Attributes,
    span: Span,
    context: Context,
    startMs: number,
  ) {
    this.#handling = handling
    this.#attributes = attributes
    this.#span = span
    this.#context = context
    this.#startMs = startMs
  }

  run<Result>(action: () => Result): Result {
    return this.#handling.telemetry.api.context.with(this.#context, action)
  }

  failed(error: unknown): void {
    this.#error = error
  }

  ended(code: string, durationMs: number): void {
    const result = resultAttributes(code, code !== OK_CODE)
    const span = this.#span
    const endMs = this.#startMs + durationMs
    try {
      this.#handling.durations?.record(durationMs / 1000, { ...this.#attributes, ...result }, this.#context)
      span.setAttributes(result)
      if (code !== OK_CODE) failSpan(span, this.#error, endMs)
    } finally {
      span.end(endMs)
    }
  }
}
