import { mqError } from '../../../../protocols/amqp/index.ts'
import { deliverHead, writeDelivery, writeGetOk } from '../content-writer.ts'
import type { Removal } from '../queue/queue-context.ts'
import { DIRECT_REPLY_TO } from '../topology/direct-replies.ts'
import type { Channel } from './channel.ts'
import { ChannelConsumer } from './channel-consumer.ts'
import type { MethodHandlers } from './method-handlers.ts'
import { findQueue } from './queue-methods.ts'
import { checkConsumer, checkGet } from './rabbitmq-rules.ts'
import type { SettleDelivery } from './unacked.ts'

/** Limit on the channels and consumers of one connection. Each takes a few hundred bytes. */
const OPENED_MAX = 50_000

/** Handlers of the `basic` class, except `basic.publish` (see `Publisher`). */
export const basicMethods: MethodHandlers = {
  'basic.qos'(channel, { prefetchSize, prefetchCount, global }) {
    if (prefetchSize !== 0)
      throw mqError(
        'MQ_NOT_IMPLEMENTED',
        `prefetch_size!=0 (${prefetchSize}): limit the number of messages instead`,
      )
    if (global) channel.sharedPrefetch = prefetchCount
    else channel.prefetch = prefetchCount
    channel.reply('basic.qos-ok', {})
    channel.mayDispatch()
  },
  'basic.consume'(channel, { queue: name, consumerTag, noAck, exclusive, noWait, arguments: args }) {
    const tag = consumerTag === '' ? channel.broker.uniqueName('amq.ctag-') : consumerTag
    const reply = (): void => {
      if (!noWait) channel.reply('basic.consume-ok', { consumerTag: tag })
    }
    if (channel.broker.opened.of(channel.connection) >= OPENED_MAX)
      throw mqError(
        'MQ_NOT_ALLOWED',
        `reached maximum (${OPENED_MAX}) of channels and consumers per connection; open another connection`,
      )
    if (channel.consumers.has(tag)) throw mqError('MQ_NOT_ALLOWED', `attempt to reuse consumer tag '${tag}'`)
    if (name === DIRECT_REPLY_TO) {
      consumeReplies(channel, tag, noAck)
      reply()
      return
    }
    const priority = args.get('x-priority') ?? 0
    if (typeof priority !== 'number')
      throw mqError('MQ_PRECONDITION_FAILED', "invalid arg 'x-priority' for consumer: not a number")
    channel.afterDispatch(name, () => {
      const queue = findQueue(channel, name)
      channel.connection.checkPermission('read', queue.name, 'queue')
      checkConsumer(channel, queue, exclusive, args)
      if (queue.consumers.isExclusive || (exclusive && queue.consumers.size > 0))
        throw mqError(
          'MQ_ACCESS_REFUSED',
          `queue '${queue.name}' in vhost '${channel.host.name}' in exclusive use`,
        )
      const settings = { tag, isNoAck: noAck, isExclusive: exclusive, priority }
      const consumer = new ChannelConsumer(channel, queue, channel.prefetch, settings)
      channel.addConsumer(consumer)
      reply()
      queue.addConsumer(consumer)
    })
  },
  'basic.cancel'(channel, { consumerTag, noWait }) {
    const consumer = channel.consumers.get(consumerTag)
    channel.removeConsumer(consumerTag)
    consumer?.queue.removeConsumer(consumer)
    if (!noWait) channel.reply('basic.cancel-ok', { consumerTag })
  },
  'basic.get'(channel, { queue: name, noAck }) {
    channel.afterDispatch(name, () => {
      const queue = findQueue(channel, name)
      channel.connection.checkPermission('read', queue.name, 'queue')
      checkGet(channel.broker.strictness, queue)
      let answer = (): void => undefined
      channel.change(
        (found) =>
          queue.get((level, backlog) => {
            answer = () => {
              for (const counters of [queue.counters, channel.host.counters]) {
                counters[backlog === undefined ? 'getEmpty' : noAck ? 'getNoAck' : 'get']++
                if (backlog?.isRedelivered) counters.redeliver++
              }
              if (backlog === undefined) {
                channel.reply('basic.get-empty', { clusterId: '' })
                return
              }
              const { bytes, start, sequence, isRedelivered } = backlog
              const { unacked, link, number, frameBytesMax } = channel
              const tag = noAck ? unacked.skip() : unacked.add(queue, level, sequence, undefined)
              const { messageCount } = queue
              writeGetOk(link.writer, number, tag, isRedelivered, messageCount, bytes, start, frameBytesMax)
              if (noAck) queue.settle(level, sequence, 'acknowledged')
              else channel.consumerTimeout.delivered(queue, tag)
            }
            // The channel closed while the message was being read from disk.
            if (backlog && !channel.isOpen) queue.requeue(level, backlog.sequence)
            found()
          }),
        () => answer(),
      )
    })
  },
  'basic.ack'(channel, { deliveryTag, multiple }) {
    settle(channel, deliveryTag, multiple, (queue, level, sequence, consumer) => {
      queue.counters.ack++
      channel.host.counters.ack++
      queue.settle(level, sequence, 'acknowledged')
      channel.settled(consumer)
    })
  },
  'basic.nack'(channel, { deliveryTag, multiple, requeue }) {
    settle(channel, deliveryTag, multiple, requeue ? channel.requeue : reject(channel))
  },
  'basic.reject'(channel, { deliveryTag, requeue }) {
    settle(channel, deliveryTag, false, requeue ? channel.requeue : reject(channel))
  },
  'basic.recover'(channel, { requeue }) {
    recover(channel, requeue)
    channel.reply('basic.recover-ok', {})
  },
  'basic.recover-async'(channel, { requeue }) {
    recover(channel, requeue)
  },
}

function settle(channel: Channel, tag: number, isMultiple: boolean, settled: SettleDelivery): void {
  const deliveries = channel.transaction ?? channel.unacked
  if (
    isMultiple &&
    tag > channel.unacked.oldestTag &&
    tag < channel.unacked.nextTag &&
    !deliveries.isUnacked(tag)
  )
    channel.broker.strictness.violated('multiple with a settled tag', `unknown delivery tag ${tag}`)
  const isKnown = isMultiple ? deliveries.settleUpTo(tag, settled) : deliveries.settle(tag, settled)
  if (!isKnown) throw mqError('MQ_PRECONDITION_FAILED', `unknown delivery tag ${tag}`)
}

function reject(channel: Channel, why: Removal = 'rejected'): SettleDelivery {
  return (queue, level, sequence, consumer) => {
    queue.discard(level, sequence, why)
    channel.settled(consumer)
  }
}

function recover(channel: Channel, requeue: boolean): void {
  if (!requeue) throw mqError('MQ_NOT_IMPLEMENTED', 'requeue=false: reject the messages instead')
  channel.requeueAll()
}

/** Starts a direct reply-to consumer. Replies reach this channel under an unguessable name, without a queue. */
function consumeReplies(channel: Channel, tag: string, noAck: boolean): void {
  if (!noAck) throw mqError('MQ_PRECONDITION_FAILED', 'reply consumer cannot acknowledge')
  if (channel.replyConsumer) throw mqError('MQ_PRECONDITION_FAILED', 'reply consumer already set')
  const head = deliverHead(new TextEncoder().encode(tag))
  const name = channel.broker.replies.add((bytes, start) => {
    const { link, number, frameBytesMax, unacked } = channel
    channel.host.counters.deliverNoAck++
    writeDelivery(link.writer, number, head, unacked.skip(), false, bytes, start, frameBytesMax)
  })
  channel.replyConsumer = { tag, name }
}
