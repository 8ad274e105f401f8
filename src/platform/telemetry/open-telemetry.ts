import { createRequire } from 'node:module'
import type { Histogram, Tracer } from '@opentelemetry/api'
import { describeError } from '../base/index.ts'

type Api = typeof import('@opentelemetry/api')

/** The semantic conventions that names and meanings follow: docs/operating/monitoring.md. */
const SCHEMA_URL = 'https://opentelemetry.io/schemas/1.44.0'
const SCOPE = 'fenbu'
const PACKAGE = '@opentelemetry/api'

/** The observer's name in warnings. Samplers, processors and propagators are application code and may throw. */
export const SDK = 'OpenTelemetry SDK'

/** An SDK that the application has registered. */
export interface OpenTelemetry {
  readonly api: Api
  readonly tracer: Tracer
  /** Returns undefined if no meter provider is registered. */
  histogram(name: string, description: string, boundsSeconds: readonly number[]): Histogram | undefined
}

/**
 * Returns the registered SDK, or undefined, in which case the API is usually not even loaded. An SDK that is registered
 * later is not detected.
 */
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

/** Every version of the API stores its registrations under a global symbol with this prefix. */
function isApiInUse(): boolean {
  return Object.getOwnPropertySymbols(globalThis).some(({ description }) =>
    description?.startsWith('opentelemetry.js.api.'),
  )
}

function loadApi(): Api | undefined {
  try {
    // A bundle in CommonJS format has no `import.meta.url`.
    return createRequire(import.meta.url ?? __filename)(PACKAGE) as Api
  } catch (error) {
    process.emitWarning(`nothing is recorded: ${PACKAGE} cannot be loaded from where fenbu is installed`, {
      type: 'FenbuTelemetry',
      detail: describeError(error),
    })
    return undefined
  }
}
