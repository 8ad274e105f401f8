// The field `message_stats`: totals since the broker started, each with its rate.
import { deliveriesOf, type MessageCounters, type Queue, type VirtualHost } from '../broker/core/index.ts'
import type { Fields } from './json.ts'
import type { ManagedBroker } from './managed-broker.ts'

type Readers = Readonly<Record<string, (counters: MessageCounters) => number>>

const OF_QUEUE: Readers = {
  publish: ({ publish }) => publish,
  deliver: ({ deliver }) => deliver,
  deliver_no_ack: ({ deliverNoAck }) => deliverNoAck,
  get: ({ get }) => get,
  get_no_ack: ({ getNoAck }) => getNoAck,
  get_empty: ({ getEmpty }) => getEmpty,
  deliver_get: deliveriesOf,
  redeliver: ({ redeliver }) => redeliver,
  ack: ({ ack }) => ack,
}

const OF_HOST: Readers = {
  ...OF_QUEUE,
  confirm: ({ confirm }) => confirm,
  drop_unroutable: ({ dropUnroutable }) => dropUnroutable,
  return_unroutable: ({ returnUnroutable }) => returnUnroutable,
}

/** As in RabbitMQ, a queue that was never used has no statistics. */
export function queueStats(server: ManagedBroker, { counters }: Queue): Fields | undefined {
  const isUsed = counters.publish + counters.getEmpty + deliveriesOf(counters) > 0
  return isUsed ? stats(server, OF_QUEUE, [counters]) : undefined
}

export function hostStats(server: ManagedBroker, hosts: readonly VirtualHost[]): Fields {
  return stats(
    server,
    OF_HOST,
    hosts.map(({ counters }) => counters),
  )
}

function stats({ rates }: ManagedBroker, readers: Readers, parts: readonly MessageCounters[]): Fields {
  const fields: Record<string, unknown> = {}
  for (const [name, read] of Object.entries(readers)) {
    fields[name] = parts.reduce((sum, part) => sum + read(part), 0)
    fields[`${name}_details`] = { rate: rates.of(parts, read) }
  }
  return fields
}
