import { context, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { onTestFinished } from 'vitest'

/** Registers an OpenTelemetry SDK until the end of the test, and returns the exporter of its spans. */
export function startSdk(propagator = new W3CTraceContextPropagator()) {
  const exported = new InMemorySpanExporter()
  trace.setGlobalTracerProvider(
    new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exported)] }),
  )
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(propagator)
  onTestFinished(stopSdk)
  return exported
}

/** Runs `work` in a new trace, and returns its id. */
export function inRequest(work) {
  return trace.getTracer('shop').startActiveSpan('request', async (span) => {
    await work()
    span.end()
    return span.spanContext().traceId
  })
}

export function stopSdk() {
  for (const api of [trace, context, propagation]) api.disable()
}
