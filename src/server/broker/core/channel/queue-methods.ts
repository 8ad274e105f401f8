import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'
import { withDefaultQueueType } from '../queue/default-queue-type.ts'
import type { Queue } from '../queue/queue.ts'
import { QUEUE_ARGUMENTS, readQueueSettings } from '../queue/queue-arguments.ts'
import type { QueueDeclaration } from '../queue/queue-declaration.ts'
import type { Binding } from '../topology/binding.ts'
import { DIRECT_REPLY_TO } from '../topology/direct-replies.ts'
import type { Channel } from './channel.ts'
import { checkSame, checkSameArguments } from './equivalence.ts'
import { checkNotDefault, exchangeName, findExchange } from './exchange-methods.ts'
import type { MethodHandlers } from './method-handlers.ts'
import { checkNewQueue, checkRedeclaredQueue } from './rabbitmq-rules.ts'

/** Handlers of the `queue` class. */
export const queueMethods: MethodHandlers = {
  'queue.declare'(channel, fields) {
    const { passive, noWait, arguments: args } = fields
    const given = queueName(channel, fields.queue)
    const isNameless = given === ''
    const name = nameOf(channel, given, passive)
    const declaration = {
      name,
      isDurable: fields.durable,
      isExclusive: fields.exclusive,
      isAutoDelete: fields.autoDelete,
      args,
    }
    const reply = (): void => {
      channel.lastQueue = name
      if (noWait) return
      const queue = findQueue(channel, name)
      queue.used()
      channel.reply('queue.declare-ok', {
        queue: name,
        messageCount: queue.messageCount,
        consumerCount: queue.consumers.size,
      })
    }
    channel.afterDispatch(name, () => {
      const present = channel.host.queues.get(name)
      if (name.startsWith(DIRECT_REPLY_TO)) {
        declareReplyQueue(channel, name, noWait)
        return
      }
      if (passive) {
        if (noWait && present === undefined)
          channel.broker.strictness.violated(
            'passive no-wait',
            `no queue '${name}' in vhost '${channel.host.name}'`,
            'MQ_NOT_FOUND',
          )
        reply()
        return
      }

      const defaultType = channel.broker.state.accounts.defaultQueueType(channel.host.name)
      const typed = withDefaultQueueType(declaration, defaultType)
      if (present) {
        checkOwner(channel, present, declaration.isExclusive)
        channel.connection.checkPermission('configure', name, 'queue')
        // A classic queue may be older than the default type, and the declaration that created it must keep working.
        checkEquivalence(channel, present, present.settings.type === 'classic' ? declaration : typed)
        reply()
        return
      }
      checkNew(channel, typed, isNameless)
      channel.change(
        (changed) => channel.broker.changes.declareQueue(channel.host, typed, channel.connection, changed),
        reply,
      )
    })
  },
  'queue.bind'(channel, { queue: given, exchange, routingKey, noWait, arguments: args }) {
    channel.afterLog(() => {
      const { queue, source, key } = ends(channel, given, exchange, routingKey)
      source.kind.checkBinding?.(args, key)
      channel.checkObjectLimit()
      channel.change(
        (changed) => channel.broker.changes.bind(channel.host, source, queue, key, args, changed),
        () => {
          if (!noWait) channel.reply('queue.bind-ok', {})
        },
      )
    })
  },
  'queue.unbind'(channel, { queue: given, exchange, routingKey, arguments: args }) {
    channel.afterLog(() => {
      const name = given === '' ? lastName(channel) : queueName(channel, given)
      const isThere =
        channel.host.queues.has(name) && channel.host.exchanges.has(exchangeName(channel, exchange))
      // Unbinding a missing queue or exchange succeeds.
      const binding = isThere ? bindingOf(channel, given, exchange, routingKey, args) : undefined
      channel.change(
        (changed) => (binding ? channel.broker.changes.unbind(channel.host, binding, changed) : changed()),
        () => channel.reply('queue.unbind-ok', {}),
      )
    })
  },
  'queue.purge'(channel, { queue: given, noWait }) {
    channel.afterDispatch(given, () => {
      const queue = findQueue(channel, given)
      channel.connection.checkPermission('read', queue.name, 'queue')
      let messageCount = 0
      channel.change(
        (changed) => {
          messageCount = queue.purge()
          channel.broker.journal.whenWritten(changed)
          channel.broker.schedule()
        },
        () => {
          if (!noWait) channel.reply('queue.purge-ok', { messageCount })
        },
      )
    })
  },
  'queue.delete'(channel, { queue: given, ifUnused, ifEmpty, noWait }) {
    const name = given === '' ? lastName(channel) : queueName(channel, given)
    channel.afterDispatch(name, () => {
      const queue = channel.host.queues.get(name)
      const reply = (messageCount: number): void => {
        if (!noWait) channel.reply('queue.delete-ok', { messageCount })
      }
      channel.connection.checkPermission('configure', name, 'queue')
      if (queue === undefined) {
        reply(0)
        return
      }
      checkOwner(channel, queue)
      if (ifUnused && queue.consumers.size > 0)
        throw mqError('MQ_PRECONDITION_FAILED', `queue '${name}' in vhost '${channel.host.name}' in use`)
      if (ifEmpty && queue.messageCount > 0)
        throw mqError('MQ_PRECONDITION_FAILED', `queue '${name}' in vhost '${channel.host.name}' not empty`)
      const { messageCount } = queue
      channel.change(
        (changed) => channel.broker.changes.deleteQueue(queue, changed),
        () => reply(messageCount),
      )
    })
  },
}

/** Returns the named queue, or the channel's last declared queue for an empty name. Throws `MQ_NOT_FOUND`. */
export function findQueue(channel: Channel, given: string): Queue {
  const name = given === '' ? lastName(channel) : given
  const queue = channel.host.queues.get(name)
  if (queue === undefined) throw mqError('MQ_NOT_FOUND', `no queue '${name}' in vhost '${channel.host.name}'`)
  checkOwner(channel, queue)
  return queue
}

/** Declaring a direct reply pseudo-queue, passively or not, creates nothing: it checks that the requester still consumes. */
function declareReplyQueue(channel: Channel, name: string, noWait: boolean): void {
  if (name !== DIRECT_REPLY_TO && channel.broker.replies.find(name) === undefined)
    throw mqError('MQ_NOT_FOUND', `no queue '${name}' in vhost '${channel.host.name}'`)
  if (!noWait) channel.reply('queue.declare-ok', { queue: name, messageCount: 0, consumerCount: 1 })
}

function queueName({ broker, host }: Channel, given: string): string {
  return broker.strictness.resolveName(given, host.queues)
}

function nameOf(channel: Channel, given: string, passive: boolean): string {
  if (given !== '') return given
  return passive ? lastName(channel) : channel.broker.uniqueName('amq.gen-')
}

function lastName(channel: Channel): string {
  if (channel.lastQueue === '') throw mqError('MQ_NOT_FOUND', 'no previously declared queue')
  return channel.lastQueue
}

/** `isExclusive`: the flag of a redeclaration, which must match the queue's. */
function checkOwner(channel: Channel, queue: Queue, isExclusive = queue.isExclusive): void {
  if (isExclusive !== queue.isExclusive || (queue.isExclusive && queue.owner !== channel.connection))
    throw mqError(
      'MQ_RESOURCE_LOCKED',
      `cannot obtain exclusive access to locked queue '${queue.name}' in vhost '${channel.host.name}'. ` +
        'It could be originally declared on another connection or the exclusive property value does not match that of the original declaration.',
    )
}

function checkNew(channel: Channel, declaration: QueueDeclaration, isNameless: boolean): void {
  const { name } = declaration
  if (name.startsWith('amq.') && !isNameless)
    throw mqError('MQ_ACCESS_REFUSED', `queue name '${name}' contains reserved prefix 'amq.*'`)
  channel.connection.checkPermission('configure', name, 'queue')
  channel.checkObjectLimit()
  const { deadLetterExchange, type } = readQueueSettings(declaration)
  checkNewQueue(channel.broker.strictness, declaration, type, isNameless)
  if (deadLetterExchange === undefined) return
  channel.connection.checkPermission('read', name, 'queue')
  channel.connection.checkPermission('write', deadLetterExchange, 'exchange')
}

function checkEquivalence(channel: Channel, present: Queue, wanted: QueueDeclaration): void {
  const what = `queue '${present.name}' in vhost '${channel.host.name}'`
  const { strictness } = channel.broker
  if (present.name.startsWith('amq.'))
    strictness.violated(
      'reserved queue name',
      `queue name '${present.name}' contains reserved prefix 'amq.*'; declare it passively`,
      'MQ_ACCESS_REFUSED',
    )
  // An exclusive queue is transient, whichever flag it was declared with.
  if (!present.isExclusive) checkSame('durable', what, wanted.isDurable, present.isDurable)
  checkSame('auto_delete', what, wanted.isAutoDelete, present.isAutoDelete)
  const names = QUEUE_ARGUMENTS.map(({ name }) => name)
  checkSameArguments(names, what, withDefaultType(wanted.args), withDefaultType(present.args))
  checkRedeclaredQueue(strictness, present, wanted.args)
}

function withDefaultType(args: FieldTable): FieldTable {
  return new Map([['x-queue-type', 'classic'], ...args])
}

function bindingOf(
  channel: Channel,
  given: string,
  exchange: string,
  routingKey: string,
  args: FieldTable,
): Binding | undefined {
  const { queue, source, key } = ends(channel, given, exchange, routingKey)
  return channel.host.findBinding(source, queue, key, args)
}

function ends(
  channel: Channel,
  given: string,
  givenExchange: string,
  routingKey: string,
): { readonly queue: Queue; readonly source: ReturnType<typeof findExchange>; readonly key: string } {
  const queue = findQueue(channel, queueName(channel, given))
  const exchange = exchangeName(channel, givenExchange)
  checkNotDefault(exchange)
  channel.connection.checkPermission('write', queue.name, 'queue')
  channel.connection.checkPermission('read', exchange, 'exchange')
  // If both are empty, the last declared queue's name is the routing key (AMQP 0-9-1 reference §1.7.2.2).
  const key = given === '' && routingKey === '' ? queue.name : routingKey
  const source = findExchange(channel, exchange)
  channel.connection.checkTopicPermission('read', source, key)
  return { queue, source, key }
}
