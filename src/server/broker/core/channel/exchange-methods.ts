import { mqError } from '../../../../protocols/amqp/index.ts'
import { exchangeTypeOf } from '../exchange-types/index.ts'
import type { Exchange } from '../topology/exchange.ts'
import { VirtualHost } from '../topology/virtual-host.ts'
import type { Channel } from './channel.ts'
import { checkSame, checkSameArguments } from './equivalence.ts'
import type { MethodHandlers } from './method-handlers.ts'

const ALTERNATE = 'alternate-exchange'

/** Handlers of the `exchange` class. */
export const exchangeMethods: MethodHandlers = {
  'exchange.declare'(channel, fields) {
    const { passive, noWait, arguments: args } = fields
    const name = exchangeName(channel, fields.exchange)
    const declaration = {
      name,
      type: fields.type,
      isDurable: fields.durable,
      isAutoDelete: fields.autoDelete,
      isInternal: fields.internal,
      args,
    }
    const reply = (): void => {
      if (!noWait) channel.reply('exchange.declare-ok', {})
    }
    channel.afterLog(() => {
      checkNotDefault(name)
      const present = channel.host.exchanges.get(name)
      if (passive) findExchange(channel, name)
      else if (present) {
        channel.connection.checkPermission('configure', name, 'exchange')
        checkEquivalence(channel, present, declaration)
      } else {
        checkNew(channel, declaration)
        channel.change(
          (changed) => channel.broker.changes.declareExchange(channel.host, declaration, changed),
          reply,
        )
        return
      }
      reply()
    })
  },
  'exchange.delete'(channel, { exchange: given, ifUnused, noWait }) {
    const name = exchangeName(channel, given)
    channel.afterLog(() => {
      checkNotDefault(name)
      channel.connection.checkPermission('configure', name, 'exchange')
      const reply = (): void => {
        if (!noWait) channel.reply('exchange.delete-ok', {})
      }
      const exchange = channel.host.exchanges.get(name)
      if (exchange === undefined) {
        if (name.startsWith('amq.'))
          channel.broker.strictness.violated(
            'reserved exchange name',
            `exchange name '${name}' contains reserved prefix 'amq.*'`,
            'MQ_ACCESS_REFUSED',
          )
        reply()
        return
      }
      if (VirtualHost.isPredeclared(name))
        throw mqError('MQ_ACCESS_REFUSED', `exchange name '${name}' contains reserved prefix 'amq.*'`)
      if (ifUnused && exchange.bindings.size > 0)
        throw mqError('MQ_PRECONDITION_FAILED', `exchange '${name}' in vhost '${channel.host.name}' in use`)
      channel.change(
        (changed) => channel.broker.changes.deleteExchange(channel.host, exchange, changed),
        reply,
      )
    })
  },
  'exchange.bind'(channel, { source, destination, routingKey, noWait, arguments: args }) {
    channel.afterLog(() => {
      const names = ends(channel, source, destination, routingKey)
      const [from, to] = [findExchange(channel, names.source), findExchange(channel, names.destination)]
      from.kind.checkBinding?.(args, routingKey)
      channel.checkObjectLimit()
      channel.change(
        (changed) => channel.broker.changes.bind(channel.host, from, to, routingKey, args, changed),
        () => {
          if (!noWait) channel.reply('exchange.bind-ok', {})
        },
      )
    })
  },
  'exchange.unbind'(channel, { source, destination, routingKey, noWait, arguments: args }) {
    channel.afterLog(() => {
      const { host } = channel
      const names = ends(channel, source, destination, routingKey)
      const [from, to] = [host.exchanges.get(names.source), host.exchanges.get(names.destination)]
      const binding = from && to && host.findBinding(from, to, routingKey, args)
      channel.change(
        (changed) => (binding ? channel.broker.changes.unbind(channel.host, binding, changed) : changed()),
        () => {
          if (!noWait) channel.reply('exchange.unbind-ok', {})
        },
      )
    })
  },
}

export function exchangeName({ broker, host }: Channel, given: string): string {
  return broker.strictness.resolveName(given, host.exchanges)
}

/** Returns the exchange, or throws `MQ_NOT_FOUND`. */
export function findExchange(channel: Channel, name: string): Exchange {
  const exchange = channel.host.exchanges.get(name)
  if (exchange === undefined)
    throw mqError('MQ_NOT_FOUND', `no exchange '${name}' in vhost '${channel.host.name}'`)
  return exchange
}

/** Throws `MQ_ACCESS_REFUSED` for the default exchange, which cannot be declared, deleted or bound. */
export function checkNotDefault(name: string): void {
  if (name === '') throw mqError('MQ_ACCESS_REFUSED', 'operation not permitted on the default exchange')
}

/** Resolves the names of an exchange-to-exchange binding and checks the user's permissions. */
function ends(
  channel: Channel,
  from: string,
  to: string,
  routingKey: string,
): { source: string; destination: string } {
  const [source, destination] = [exchangeName(channel, from), exchangeName(channel, to)]
  checkNotDefault(source)
  checkNotDefault(destination)
  channel.connection.checkPermission('write', destination, 'exchange')
  channel.connection.checkPermission('read', source, 'exchange')
  const exchange = channel.host.exchanges.get(source)
  if (exchange) channel.connection.checkTopicPermission('read', exchange, routingKey)
  return { source, destination }
}

type Declaration = Parameters<Channel['broker']['changes']['declareExchange']>[1]

function checkNew(channel: Channel, { name, type, args }: Declaration): void {
  channel.connection.checkPermission('configure', name, 'exchange')
  channel.checkObjectLimit()
  if (name.startsWith('amq.'))
    throw mqError('MQ_ACCESS_REFUSED', `exchange name '${name}' contains reserved prefix 'amq.*'`)
  exchangeTypeOf(type, args)
  const alternate = args.get(ALTERNATE)
  if (alternate === undefined) return
  if (typeof alternate !== 'string')
    throw mqError('MQ_PRECONDITION_FAILED', `invalid arg '${ALTERNATE}' for exchange '${name}': not a string`)
  channel.connection.checkPermission('read', name, 'exchange')
  channel.connection.checkPermission('write', alternate, 'exchange')
}

function checkEquivalence(channel: Channel, present: Exchange, wanted: Declaration): void {
  const what = `exchange '${present.name}' in vhost '${channel.host.name}'`
  exchangeTypeOf(wanted.type, wanted.args)
  checkSame('type', what, wanted.type, present.type)
  checkSame('durable', what, wanted.isDurable, present.isDurable)
  checkSame('auto_delete', what, wanted.isAutoDelete, present.isAutoDelete)
  checkSame('internal', what, wanted.isInternal, present.isInternal)
  const names = present.delayStore ? [ALTERNATE, 'x-delayed-type'] : [ALTERNATE]
  checkSameArguments(names, what, wanted.args, present.args)
}
