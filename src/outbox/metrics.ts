import { gauge, type MetricFamily, type Sample } from '../platform/telemetry/index.ts'
import type { TopicBacklog } from './relay/backlog-monitor.ts'

/** The gauges of outboxes, from the backlog of each database. */
export function outboxMetrics(
  backlogs: readonly (readonly [database: string, backlog: readonly TopicBacklog[]])[],
): readonly MetricFamily[] {
  const samplesOf = (measure: (topic: TopicBacklog) => number): readonly Sample[] =>
    backlogs.flatMap(([database, backlog]) =>
      backlog.map((each): Sample => [{ database, topic: each.topic }, measure(each)]),
    )
  return [
    gauge(
      'fenbu_outbox_events',
      'Events that wait in the outbox.',
      samplesOf(({ events }) => events),
    ),
    gauge(
      'fenbu_outbox_oldest_event_age_seconds',
      'Age of the oldest event that waits in the outbox.',
      samplesOf(({ ageMs }) => ageMs / 1_000),
    ),
  ]
}

export function problemMetric(problems: number): MetricFamily {
  return gauge('fenbu_transaction_problems', 'Entries in the problems of transactions and outboxes.', [
    [{}, problems],
  ])
}
