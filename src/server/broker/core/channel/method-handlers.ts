import type { AnyMethod, MethodFields, MethodName } from '../../../../protocols/amqp/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'
import { basicMethods } from './basic-methods.ts'
import type { Channel } from './channel.ts'
import { channelMethods } from './channel-methods.ts'
import { exchangeMethods } from './exchange-methods.ts'
import { queueMethods } from './queue-methods.ts'

/** Handlers for the methods that a client may send on a channel. */
export type MethodHandlers = {
  readonly [Name in MethodName]?: (channel: Channel, fields: MethodFields<Name>) => void
}

const HANDLERS: MethodHandlers = { ...channelMethods, ...exchangeMethods, ...queueMethods, ...basicMethods }

export function handleMethod(channel: Channel, { name, fields }: AnyMethod): void {
  const handler = HANDLERS[name] as ((channel: Channel, fields: unknown) => void) | undefined
  if (handler === undefined)
    throw mqError('MQ_COMMAND_INVALID', `a client must not send ${name} on a channel`)
  handler(channel, fields)
}
