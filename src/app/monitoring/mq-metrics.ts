import type { MqClientStatus } from '../../mq/index.ts'
import type { MetricFamily, MetricSample } from '../../rpc/index.ts'

/** Metrics of the messages that an application publishes and consumes. */
export function mqMetrics({ sending, consumers }: MqClientStatus): readonly MetricFamily[] {
  const by = (label: string, values: Readonly<Record<string, number>>): readonly MetricSample[] =>
    Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }))
  const { confirmed, failed, resent } = sending
  return [
    {
      name: 'fenbu_mq_sent_messages_total',
      help: 'Published messages by outcome: confirmed, failed, or resent after a reconnect.',
      type: 'counter',
      samples: by('outcome', { confirmed, failed, resent }),
    },
    {
      name: 'fenbu_mq_unconfirmed_messages',
      help: 'Messages that await a publisher confirm.',
      type: 'gauge',
      samples: [{ labels: {}, value: sending.messages }],
    },
    {
      name: 'fenbu_mq_handled_messages_total',
      help: 'Deliveries by queue and outcome: handled, retried or dead-lettered.',
      type: 'counter',
      samples: consumers.flatMap(({ queue, handled, retried, dead }) =>
        by('outcome', { handled, retried, dead }).map((sample) => ({
          ...sample,
          labels: { queue, ...sample.labels },
        })),
      ),
    },
    {
      name: 'fenbu_mq_running_handlers',
      help: 'Running message handlers, by queue.',
      type: 'gauge',
      samples: consumers.map(({ queue, running }) => ({ labels: { queue }, value: running })),
    },
  ]
}
