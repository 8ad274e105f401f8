import { createRequire } from 'node:module'
import type { Histogram, Tracer } from '@opentelemetry/api'

type Api = typeof import('@opentelemetry/api')

/** The semantic conventions that names and meanings follow: docs/operating/monitoring.md. */
const SCHEMA_URL = 'https://opentelemetry.io/schemas/1.44.0'
const SCOPE = 'fenbu'
const PACKAGE = '@opentelemetry/api'

/** Its samplers, processors and propagators are the application's: what they throw must reach nobody. */
export const SDK = 'OpenTelemetry SDK'

/** An SDK that the application has registered. */
export interface OpenTelemetry {
  readonly api: Api
  readonly tracer: Tracer
  /** Undefined if it takes no metrics. */
  histogram(name: string, description: string, boundsSeconds: readonly number[]): Histogram | undefined
}

/** Undefined where nobody records: then the API is not even loaded. An SDK that is registered later is not seen. */
export function findOpenTelemetry(): OpenTelemetry | undefined {
  const api = isApiInUse() ? loadApi() : undefined
  if (api === undefined) return undefined
  const { trace, metrics, ProxyTracerProvider, createNoopMeter } = api
  const meter = metrics.getMeter(SCOPE, undefined, { schemaUrl: SCHEMA_URL })
  const measures = meter !== createNoopMeter()
  const provider = trace.getTracerProvider()
  const traces =
    !(provider instanceof ProxyTracerProvider) ||
    provider.getDelegate() !== new ProxyTracerProvider().getDelegate()
  if (!traces && !measures) return undefined
  return {
    api,
    tracer: provider.getTracer(SCOPE, undefined, { schemaUrl: SCHEMA_URL }),
    histogram: (name, description, boundsSeconds) =>
      measures
        ? meter.createHistogram(name, {
            description,
            unit: 's',
            advice: { explicitBucketBoundaries: [...boundsSeconds] },
          })
        : undefined,
  }
}

/** Every copy of the API, whatever its version, keeps what was registered under a symbol of this name. */
function isApiInUse(): boolean {
  return Object.getOwnPropertySymbols(globalThis).some(({ description }) =>
    description?.startsWith('opentelemetry.js.api.'),
  )
}

function loadApi(): Api | undefined {
  try {
    return createRequire(import.meta.url)(PACKAGE) as Api
  } catch (error) {
    process.emitWarning(`nothing is recorded: ${PACKAGE} cannot be loaded from where fenbu is installed`, {
      type: 'FenbuTelemetry',
      detail: String(error),
    })
    return undefined
  }
}
