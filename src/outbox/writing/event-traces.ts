import { ObserverHook } from '../../platform/telemetry/index.ts'
import { findOpenTelemetry, type OpenTelemetry, SDK } from '../../platform/telemetry/internal.ts'
import type { TraceHeaders } from '../store/stored-event.ts'
import { HEADERS_BYTES_MAX } from './event-headers.ts'

/** The context key that `suppressTracing` of `@opentelemetry/core` sets. The API package has no such function. */
const SUPPRESS_TRACING = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

/** Carries the trace context from `publish` to the relay. An exception from the application's SDK never fails an event. */
export class EventTraces {
  readonly #api: OpenTelemetry['api']
  readonly #sdk = new ObserverHook(SDK)

  private constructor({ api }: OpenTelemetry) {
    this.#api = api
  }

  /** Undefined if the application does not use OpenTelemetry. */
  static find(): EventTraces | undefined {
    const found = findOpenTelemetry()
    return found && new EventTraces(found)
  }

  /** The active context. Undefined outside of a trace, and if it is so large that the broker might refuse the event. */
  current(): TraceHeaders | undefined {
    const { context, propagation } = this.#api
    const headers: Record<string, string> = {}
    try {
      propagation.inject(context.active(), headers)
      if (Object.keys(headers).length === 0) return undefined

      const bytes = Buffer.byteLength(JSON.stringify(headers))
      if (bytes <= HEADERS_BYTES_MAX) return headers
      throw new Error(
        `the trace context has ${bytes} bytes, and an outbox event carries ${HEADERS_BYTES_MAX}`,
      )
    } catch (error) {
      this.#sdk.report(error)
      return undefined
    }
  }

  /** Runs `publish` in a context in which instrumentation neither starts spans nor writes trace headers. */
  suppressed(publish: () => Promise<void>): Promise<void> {
    const { context, ROOT_CONTEXT } = this.#api
    return this.#sdk.around(
      (action) => context.with(ROOT_CONTEXT.setValue(SUPPRESS_TRACING, true), action),
      publish,
    )
  }

  /** Runs `publish` in a stored context, so that its span belongs to that trace. */
  within(trace: TraceHeaders, publish: () => Promise<void>): Promise<void> {
    const { context, propagation, ROOT_CONTEXT } = this.#api
    return this.#sdk.around(
      (action) => context.with(propagation.extract(ROOT_CONTEXT, trace), action),
      publish,
    )
  }
}
