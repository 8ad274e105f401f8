import type { MetricFamily, MetricSample } from '../../../platform/telemetry/index.ts'
import { OK_CODE } from '../../core/index.ts'
import { durationSamples } from '../../telemetry/index.ts'
import type { ChannelStatus } from '../connection/channels.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import type { MethodPolicy } from '../policies.ts'

type Labels = MetricSample['labels']

/** A method that has been called, with its policy. */
interface CalledMethod {
  readonly target: ServiceTarget
  readonly method: string
  readonly policy: MethodPolicy
  readonly labels: Labels
}

const BREAKER_STATES = ['closed', 'half-open', 'open'] as const

/** Collects the metric families of a client. */
export function clientMetrics(
  targets: readonly ServiceTarget[],
  channels: readonly ChannelStatus[],
  streams: number,
  nowMs: number,
): readonly MetricFamily[] {
  const methods = calledMethods(targets)
  const limited = methods.filter(({ policy }) => policy.limits !== undefined)
  const withBulkhead = methods.filter(({ policy }) => policy.permits !== undefined)
  const prefix = 'fenbu_rpc_client_'
  return [
    {
      name: `${prefix}call_duration_seconds`,
      help: 'Call duration as seen by the caller, over all attempts, by result code.',
      type: 'histogram',
      samples: methods.flatMap(({ policy, labels }) => [...durationSamples(policy.counters.calls, labels)]),
    },
    {
      name: `${prefix}retries_total`,
      help: 'Attempts made after a failed attempt.',
      type: 'counter',
      samples: methods.map(({ policy, labels }) => ({ labels, value: policy.counters.retries })),
    },
    {
      name: `${prefix}parallel_attempts_total`,
      help: 'Hedged attempts.',
      type: 'counter',
      samples: methods.map(({ policy, labels }) => ({ labels, value: policy.counters.parallel })),
    },
    {
      name: `${prefix}retry_budget`,
      help: 'Retries that the retry budget currently allows.',
      type: 'gauge',
      samples: methods.flatMap(({ policy: { budget }, labels }) =>
        budget === undefined ? [] : [{ labels, value: budget.balance(nowMs) }],
      ),
    },
    {
      name: `${prefix}degraded_calls_total`,
      help: 'Calls that returned a substitute instead of an error, by kind of substitute.',
      type: 'counter',
      samples: methods.flatMap(({ policy, labels }) =>
        [...policy.counters.degraded].map(([how, value]) => ({ labels: { ...labels, how }, value })),
      ),
    },
    {
      name: `${prefix}limit_calls_total`,
      help: 'Calls checked against a rate limit, by result.',
      type: 'counter',
      samples: limited.flatMap(({ policy: { counters }, labels }) =>
        split(labels, counters.checked - counters.limited, counters.limited),
      ),
    },
    {
      name: `${prefix}bulkhead_calls_total`,
      help: 'Calls that reached a bulkhead, by result.',
      type: 'counter',
      samples: withBulkhead.flatMap(({ policy: { counters }, labels }) =>
        split(labels, counters.checked - counters.limited - counters.bulkheadFull, counters.bulkheadFull),
      ),
    },
    {
      name: `${prefix}bulkhead_calls`,
      help: 'Calls currently in a bulkhead; methods that share one report the same value.',
      type: 'gauge',
      samples: withBulkhead.flatMap(({ policy, labels }) => {
        const { running, queued } = policy.permits!.bulkhead
        return [
          { labels: { ...labels, state: 'running' }, value: running },
          { labels: { ...labels, state: 'queued' }, value: queued },
        ]
      }),
    },
    {
      name: `${prefix}breakers`,
      help: 'Circuit breakers by state, one for each method and instance.',
      type: 'gauge',
      samples: [...breakers(methods, nowMs)],
    },
    {
      name: `${prefix}breaker_openings_total`,
      help: 'Number of times that a circuit breaker opened.',
      type: 'counter',
      samples: [...openings(methods, nowMs)],
    },
    {
      name: `${prefix}attempts_in_flight`,
      help: 'Attempts in flight, by instance.',
      type: 'gauge',
      samples: targets.flatMap((target) =>
        target.policies.members.map(({ id, load }) => ({
          labels: { ...serviceLabels(target), instance: id },
          value: load.inFlight,
        })),
      ),
    },
    {
      name: `${prefix}streams`,
      help: 'Open streams.',
      type: 'gauge',
      samples: [{ labels: {}, value: streams }],
    },
    {
      name: `${prefix}instances`,
      help: 'Listed instances that match group and version, by health state.',
      type: 'gauge',
      samples: targets.flatMap((target) => [...instances(target, nowMs)]),
    },
    {
      name: `${prefix}ejections_total`,
      help: 'Number of times that an instance was ejected as an outlier.',
      type: 'counter',
      samples: targets.flatMap((target) =>
        [...target.policies.governances].map(({ ejections }) => ({
          labels: serviceLabels(target),
          value: ejections,
        })),
      ),
    },
    {
      name: `${prefix}channels`,
      help: 'Called addresses, by connection state.',
      type: 'gauge',
      samples: (['idle', 'connecting', 'connected', 'waiting'] as const).map((state) => ({
        labels: { state },
        value: channels.filter((channel) => channel.state === state).length,
      })),
    },
  ]
}

/** Lists methods that have succeeded first, so that unknown names are the ones summed up above the sample limit. */
function calledMethods(targets: readonly ServiceTarget[]): readonly CalledMethod[] {
  const all = targets.flatMap((target) =>
    [...target.policies.methods].map(([method, policy]) => ({
      target,
      method,
      policy,
      labels: { ...serviceLabels(target), method },
    })),
  )
  const answered = ({ policy }: CalledMethod): boolean => policy.counters.calls.byCode.get(OK_CODE)!.count > 0
  return [...all.filter(answered), ...all.filter((one) => !answered(one))]
}

function serviceLabels({ service, group }: ServiceTarget): Labels {
  return { service, group }
}

function split(labels: Labels, admitted: number, refused: number): readonly MetricSample[] {
  return [
    { labels: { ...labels, result: 'admitted' }, value: admitted },
    { labels: { ...labels, result: 'refused' }, value: refused },
  ]
}

function* breakers(methods: readonly CalledMethod[], nowMs: number): Generator<MetricSample> {
  for (const { policy, method, labels } of methods)
    for (const member of policy.governance.members) {
      const now = member.breakerStats(method, nowMs)?.state
      if (now === undefined) continue
      for (const state of BREAKER_STATES)
        yield { labels: { ...labels, instance: member.id, state }, value: state === now ? 1 : 0 }
    }
}

function* openings(methods: readonly CalledMethod[], nowMs: number): Generator<MetricSample> {
  for (const { policy, method, labels } of methods)
    for (const member of policy.governance.members) {
      const stats = member.breakerStats(method, nowMs)
      if (stats !== undefined) yield { labels: { ...labels, instance: member.id }, value: stats.openings }
    }
}

/** Counts instances by connection health and outlier ejection. Breakers are per method and have their own family. */
function* instances(target: ServiceTarget, nowMs: number): Generator<MetricSample> {
  const { members, governances } = target.policies
  const states = members.map((member) => {
    const reasons = [...governances].map((governance) => governance.unhealthyReason(member, nowMs))
    return reasons.find((reason) => reason === 'suspected' || reason === 'ejected') ?? 'available'
  })
  for (const state of ['available', 'suspected', 'ejected'])
    yield {
      labels: { ...serviceLabels(target), state },
      value: states.filter((one) => one === state).length,
    }
}
