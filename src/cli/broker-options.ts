import type { MqServerOptions } from '../mq/server/index.ts'
import type { ServerFlags } from './server-flags.ts'

/** The options of the broker that flags of `fenbu server` have set, apart from its users. */
export function brokerOptionsOf(flags: ServerFlags): MqServerOptions {
  const options = {
    memoryBytes: flags.amqpMemoryBytes,
    maxMessageBytes: flags.amqpMaxMessageBytes,
    maxObjects: flags.amqpMaxObjects,
    maxClientObjects: flags.amqpMaxClientObjects,
    maxUnacknowledged: flags.amqpMaxUnacknowledged,
    maxChannels: flags.amqpMaxChannels,
    consumerTimeoutMs: flags.amqpConsumerTimeout,
    heartbeatSeconds: flags.amqpHeartbeatSeconds,
    strict: flags.amqpStrict || undefined,
  }
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
}
