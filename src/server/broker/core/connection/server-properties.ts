import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import { FREQUENT_HEARTBEATS } from '../../../../protocols/amqp/index.ts'

/** The supported protocol extensions, by RabbitMQ's names. */
const CAPABILITIES: readonly string[] = [
  'publisher_confirms',
  'exchange_exchange_bindings',
  'basic.nack',
  'consumer_cancel_notify',
  'connection.blocked',
  'consumer_priorities',
  'authentication_failure_close',
  'per_consumer_qos',
  'direct_reply_to',
]

/**
 * Product and version that the broker reports, because clients choose features by them
 * (docs/internals/adr/0093-broker-reports-as-rabbitmq.md).
 */
const REPORTED = { product: 'RabbitMQ', version: '3.10.8' } as const

/** Returns the server properties for `connection.start`. `replicas` is the number of servers that store a durable message. */
export function serverProperties(version: string, replicas: number): FieldTable {
  return new Map<string, string | number | boolean | FieldTable>([
    ['capabilities', new Map(CAPABILITIES.map((name) => [name, true]))],
    ['cluster_name', 'fenbu'],
    ...Object.entries(REPORTED),
    ['fenbu', version],
    ['fenbu_replicas', replicas],
    [FREQUENT_HEARTBEATS, true],
    ['platform', 'Node.js'],
    ['information', `fenbu ${version}, which speaks AMQP 0-9-1 as RabbitMQ does`],
  ])
}
