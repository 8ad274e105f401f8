import type { MqServerOptions } from '../../../server/broker/index.ts'
import type { ConnectionLimits } from '../../../server/index.ts'
import type { ServerFlags } from './server-flags.ts'

/** The options of the broker that flags of `fenbu server` have set, apart from its users. */
export function brokerOptionsOf(flags: ServerFlags): MqServerOptions {
  return withoutUndefined({
    memoryBytes: flags.amqpMemoryBytes,
    maxMessageBytes: flags.amqpMaxMessageBytes,
    maxObjects: flags.amqpMaxObjects,
    maxClientObjects: flags.amqpMaxClientObjects,
    maxUnacknowledged: flags.amqpMaxUnacknowledged,
    maxChannels: flags.amqpMaxChannels,
    consumerTimeoutMs: flags.amqpConsumerTimeout,
    heartbeatSeconds: flags.amqpHeartbeatSeconds,
    strict: flags.amqpStrict || undefined,
  })
}

/** The limits of connections that flags of `fenbu server` have set. */
export function connectionLimitsOf(flags: ServerFlags): ConnectionLimits {
  return withoutUndefined({
    handshakeTimeoutMs: flags.handshakeTimeout,
    partialFrameTimeoutMs: flags.partialFrameTimeout,
    unsentTimeoutMs: flags.unsentTimeout,
    maxUnsentBytes: flags.maxUnsentBytes,
    sendBudget: flags.sendBudget,
    receiveBudget: flags.receiveBudget,
  })
}

function withoutUndefined(options: object): object {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
}
