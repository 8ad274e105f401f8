// Starts OpenTelemetry's SDK before a worker's own code. It records the requests whose client asks for that, in SPANS_FILE.
const { appendFileSync } = require('node:fs')
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http')
const sdk = require('@opentelemetry/sdk-trace-node')

const exporter = {
  export(spans, done) {
    for (const span of spans) {
      const { traceId, spanId } = span.spanContext()
      const parentId = span.parentSpanContext?.spanId
      const record = { traceId, spanId, parentId, name: span.name, kind: span.kind }
      appendFileSync(process.env.SPANS_FILE, `${JSON.stringify(record)}\n`)
    }
    done({ code: 0 })
  },
  async shutdown() {},
}

new sdk.NodeTracerProvider({
  sampler: new sdk.ParentBasedSampler({ root: new sdk.AlwaysOffSampler() }),
  spanProcessors: [new sdk.SimpleSpanProcessor(exporter)],
}).register()
new HttpInstrumentation().enable()
