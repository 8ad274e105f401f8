import type { MetricFamily, MetricSample } from '../../platform/telemetry/index.ts'
import type { ServiceTable } from '../core/index.ts'
import { durationSamples } from '../telemetry/index.ts'
import type { MemoryUsage } from '../transport/memory-usage.ts'
import type { Invoker } from './call/invoker.ts'
import type { ProvidedMethodStatus, ProviderGovernance } from './provider-governance.ts'

/** Collects the metric families of a server. */
export function serverMetrics(
  invoker: Invoker,
  services: ServiceTable,
  governance: ProviderGovernance,
  connections: Readonly<Record<string, number>>,
  load: MemoryUsage,
): readonly MetricFamily[] {
  return [
    {
      name: 'fenbu_rpc_server_call_duration_seconds',
      help: 'Time from the arrival of a call to the end of its handler, by result code.',
      type: 'histogram',
      samples: [...durations(services)],
    },
    {
      name: 'fenbu_rpc_server_refused_calls_total',
      help: 'Calls rejected before they began.',
      type: 'counter',
      samples: [...invoker.refusals].map(([code, value]) => ({ labels: { code }, value })),
    },
    {
      name: 'fenbu_rpc_server_calls_in_flight',
      help: 'Calls whose handlers have not ended.',
      type: 'gauge',
      samples: [{ labels: {}, value: invoker.inFlight }],
    },
    {
      name: 'fenbu_rpc_server_streams',
      help: 'Calls in flight that respond with a stream.',
      type: 'gauge',
      samples: [{ labels: {}, value: invoker.streams }],
    },
    {
      name: 'fenbu_rpc_server_connections',
      help: 'Open connections.',
      type: 'gauge',
      samples: Object.entries(connections).map(([protocol, value]) => ({ labels: { protocol }, value })),
    },
    {
      name: 'fenbu_rpc_server_held_bytes',
      help: 'Memory held by connections: incomplete requests, unread stream messages and unwritten responses.',
      type: 'gauge',
      samples: heldSamples(load),
    },
    {
      name: 'fenbu_rpc_server_draining',
      help: '1 while the server is draining and accepts no new calls.',
      type: 'gauge',
      samples: [{ labels: {}, value: invoker.draining ? 1 : 0 }],
    },
    ...governanceMetrics(governance),
  ]
}

function heldSamples({ unfinishedBytes, unreadBytes, queuedBytes }: MemoryUsage): readonly MetricSample[] {
  const held = { unfinished: unfinishedBytes, unread: unreadBytes, queued: queuedBytes }
  return Object.entries(held).map(([what, value]) => ({ labels: { what }, value }))
}

function* durations(services: ServiceTable): Generator<MetricSample> {
  for (const { service, group, version, methods } of services.all())
    for (const { name: method, statistics } of methods.values())
      yield* durationSamples(statistics, { service, group, version, method })
}

function governanceMetrics(governance: ProviderGovernance): readonly MetricFamily[] {
  const { status, loopDelayMs } = governance
  const adaptive = status.filter((method) => method.adaptive !== undefined)
  const limited = status.filter(({ limit }) => limit !== undefined)
  const withBulkhead = status.filter(({ bulkhead }) => bulkhead !== undefined)
  return [
    {
      name: 'fenbu_rpc_server_event_loop_delay_seconds',
      help: 'Median event loop delay, which drives load shedding.',
      type: 'gauge',
      samples: loopDelayMs === undefined ? [] : [{ labels: {}, value: loopDelayMs / 1000 }],
    },
    {
      name: 'fenbu_rpc_server_shed_calls_total',
      help: 'Calls rejected by load shedding.',
      type: 'counter',
      samples: status.map((method) => ({ labels: labelsOf(method), value: method.shed })),
    },
    {
      name: 'fenbu_rpc_server_adaptive_limit',
      help: 'Current adaptive concurrency limit.',
      type: 'gauge',
      samples: adaptive.map((method) => ({ labels: labelsOf(method), value: method.adaptive!.limit })),
    },
    {
      name: 'fenbu_rpc_server_adaptive_in_flight',
      help: 'Calls in flight under the adaptive concurrency limit.',
      type: 'gauge',
      samples: adaptive.map((method) => ({ labels: labelsOf(method), value: method.adaptive!.inFlight })),
    },
    {
      name: 'fenbu_rpc_server_adaptive_refused_calls_total',
      help: 'Calls rejected by the adaptive concurrency limit.',
      type: 'counter',
      samples: adaptive.map((method) => ({ labels: labelsOf(method), value: method.tooMany })),
    },
    {
      name: 'fenbu_rpc_server_limit_calls_total',
      help: 'Calls checked against a rate limit, by result.',
      type: 'counter',
      samples: limited.flatMap((method) => split(method, method.limit!.asked, method.limit!.refused)),
    },
    {
      name: 'fenbu_rpc_server_bulkhead_refused_calls_total',
      help: 'Calls rejected by a bulkhead.',
      type: 'counter',
      samples: withBulkhead.map((method) => ({ labels: labelsOf(method), value: method.bulkheadRefused })),
    },
    {
      name: 'fenbu_rpc_server_bulkhead_calls',
      help: 'Calls currently in a bulkhead; methods that share one report the same value.',
      type: 'gauge',
      samples: withBulkhead.flatMap((method) => [
        { labels: { ...labelsOf(method), state: 'running' }, value: method.bulkhead!.running },
        { labels: { ...labelsOf(method), state: 'queued' }, value: method.bulkhead!.queued },
      ]),
    },
  ]
}

function labelsOf({ service, group, method }: ProvidedMethodStatus): MetricSample['labels'] {
  return { service, group, method }
}

function split(method: ProvidedMethodStatus, asked: number, refused: number): readonly MetricSample[] {
  return [
    { labels: { ...labelsOf(method), result: 'admitted' }, value: asked - refused },
    { labels: { ...labelsOf(method), result: 'refused' }, value: refused },
  ]
}
