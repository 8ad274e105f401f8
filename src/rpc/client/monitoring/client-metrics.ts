import type { MetricFamily, MetricSample } from '../../../telemetry/index.ts'
import { OK_CODE } from '../../core/index.ts'
import { durationSamples } from '../../telemetry/index.ts'
import type { ChannelStatus } from '../connection/channels.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import type { MethodPolicy } from '../policies.ts'

type Labels = MetricSample['labels']

/** A method of a service that was called, with what governs it. */
interface CalledMethod {
  readonly target: ServiceTarget
  readonly method: string
  readonly policy: MethodPolicy
  readonly labels: Labels
}

const BREAKER_STATES = ['closed', 'half-open', 'open'] as const

/** What a client measures of itself and of those that it calls. */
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
      help: 'Time from the moment of a call until its caller had an answer, all attempts together, by how it ended.',
      type: 'histogram',
      samples: methods.flatMap(({ policy, labels }) => [...durationSamples(policy.counters.calls, labels)]),
    },
    {
      name: `${prefix}retries_total`,
      help: 'Attempts that were made after another one had failed.',
      type: 'counter',
      samples: methods.map(({ policy, labels }) => ({ labels, value: policy.counters.retries })),
    },
    {
      name: `${prefix}parallel_attempts_total`,
      help: 'Attempts that were made beside another one: hedges and forks.',
      type: 'counter',
      samples: methods.map(({ policy, labels }) => ({ labels, value: policy.counters.parallel })),
    },
    {
      name: `${prefix}retry_budget`,
      help: 'Retries that the budget allows now.',
      type: 'gauge',
      samples: methods.flatMap(({ policy: { budget }, labels }) =>
        budget === undefined ? [] : [{ labels, value: budget.balance(nowMs) }],
      ),
    },
    {
      name: `${prefix}degraded_calls_total`,
      help: 'Calls that were answered with something else instead of a failure, by what that was.',
      type: 'counter',
      samples: methods.flatMap(({ policy, labels }) =>
        [...policy.counters.degraded].map(([how, value]) => ({ labels: { ...labels, how }, value })),
      ),
    },
    {
      name: `${prefix}limit_calls_total`,
      help: 'Calls that came to a rate limit, by whether it let them through.',
      type: 'counter',
      samples: limited.flatMap(({ policy: { counters: figures }, labels }) =>
        split(labels, figures.checked - figures.limited, figures.limited),
      ),
    },
    {
      name: `${prefix}bulkhead_calls_total`,
      help: 'Calls that came to a bulkhead, by whether it let them through.',
      type: 'counter',
      samples: withBulkhead.flatMap(({ policy: { counters: figures }, labels }) =>
        split(labels, figures.checked - figures.limited - figures.bulkheadFull, figures.bulkheadFull),
      ),
    },
    {
      name: `${prefix}bulkhead_calls`,
      help: 'Calls that are in a bulkhead now; methods that share one show the same.',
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
      help: 'Breakers by state: one for each method at each instance.',
      type: 'gauge',
      samples: [...breakers(methods, nowMs)],
    },
    {
      name: `${prefix}breaker_openings_total`,
      help: 'Times that breakers opened.',
      type: 'counter',
      samples: [...openings(methods, nowMs)],
    },
    {
      name: `${prefix}attempts_in_flight`,
      help: 'Attempts that are under way at an instance.',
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
      help: 'Streams that are open.',
      type: 'gauge',
      samples: [{ labels: {}, value: streams }],
    },
    {
      name: `${prefix}instances`,
      help: 'Instances that are listed and fit, by why calls avoid them.',
      type: 'gauge',
      samples: targets.flatMap((target) => [...instances(target, nowMs)]),
    },
    {
      name: `${prefix}ejections_total`,
      help: 'Times that an instance was left out because it answered badly.',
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
      help: 'Addresses that calls went to, by the state of the connection.',
      type: 'gauge',
      samples: (['idle', 'connecting', 'connected', 'waiting'] as const).map((state) => ({
        labels: { state },
        value: channels.filter((channel) => channel.state === state).length,
      })),
    },
  ]
}

/** Those first that somebody answered: names that nobody knows are the ones to be summed up. */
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
      const now = member.breakerFigures(method, nowMs)?.state
      if (now === undefined) continue
      for (const state of BREAKER_STATES)
        yield { labels: { ...labels, instance: member.id, state }, value: state === now ? 1 : 0 }
    }
}

function* openings(methods: readonly CalledMethod[], nowMs: number): Generator<MetricSample> {
  for (const { policy, method, labels } of methods)
    for (const member of policy.governance.members) {
      const figures = member.breakerFigures(method, nowMs)
      if (figures !== undefined) yield { labels: { ...labels, instance: member.id }, value: figures.openings }
    }
}

/** By connection and answers; breakers, which are a method's, have a family of their own. */
function* instances(target: ServiceTarget, nowMs: number): Generator<MetricSample> {
  const { members, governances } = target.policies
  const states = members.map((member) => {
    const reasons = [...governances].map((governance) => governance.unhealthyReason(member, nowMs))
    return reasons.find((doubt) => doubt === 'suspected' || doubt === 'ejected') ?? 'available'
  })
  for (const state of ['available', 'suspected', 'ejected'])
    yield {
      labels: { ...serviceLabels(target), state },
      value: states.filter((one) => one === state).length,
    }
}
