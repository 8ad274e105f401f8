import assert from 'node:assert/strict'
import { connect } from 'fenbu/mq'
import { blockingWork, ignore, onEach, optionsOf, TIMEOUT_MS } from '../setups.js'

const onBroker = (title, row) => onEach(['amqp'], title, { codes: ['MQ_UNREACHABLE'], ...row })

/** The broker's counts of a queue, or undefined if it does not exist. */
async function countsOf(mq, queue) {
  const channel = await mq.channel()
  return await channel
    .call('queue.declare', { queue, passive: true })
    .catch(ignore)
    .finally(() => channel.close())
}

const consuming =
  (start) =>
  ({ url, direct, name, own }) => {
    const mq = own(connect(url))
    const other = own(connect(direct))
    return {
      call: (options) => start(mq, name, options),
      undo: (consumer) => consumer.close(),
      isLeft: async () => mq.status.consumers.length > 0 || (await countsOf(other, name))?.consumerCount > 0,
    }
  }

export const rows = {
  ...onBroker('send', {
    covers: optionsOf('mq SendOptions'),
    codes: ['MQ_UNCONFIRMED', 'MQ_UNREACHABLE'],
    open({ url, direct, name, own }) {
      const mq = own(connect(url))
      return {
        call: (options) => mq.queue(name).send(1, options),
        happened: async () => (await countsOf(own(connect(direct)), name))?.messageCount > 0,
        isLeft: () => mq.status.sending.bytes > 0,
      }
    },
  }),
  ...onBroker('publish', {
    codes: ['MQ_UNCONFIRMED', 'MQ_UNREACHABLE'],
    async open({ url, direct, name, own }) {
      const mq = own(connect(url))
      const events = []
      await own(connect(direct))
        .topic(name)
        .subscribe('audit', (event) => events.push(event))
      await mq.ready()
      return {
        call: (options) => mq.topic(name).publish(1, options),
        happened: () => events.length > 0,
        isLeft: () => mq.status.sending.bytes > 0,
      }
    },
  }),
  ...onBroker('request', {
    codes: ['MQ_UNCONFIRMED', 'MQ_UNREACHABLE', 'MQ_REPLY_TIMEOUT'],
    async open({ url, direct, name, own }) {
      const mq = own(connect(url))
      const work = blockingWork()
      await own(connect(direct)).queue(name).consume(work.run)
      return {
        ...work,
        call: (options) => mq.queue(name).request(1, options),
        isLeft: () => mq.status.sending.bytes > 0,
      }
    },
  }),
  ...onBroker('consume', {
    covers: optionsOf('mq ConsumeOptions'),
    open: consuming((mq, name, options) => mq.queue(name).consume(ignore, options)),
  }),
  ...onBroker('consume of an ordered queue', {
    open: consuming((mq, name, options) =>
      mq.queue(name, { ordered: true, partitions: 2 }).consume(ignore, options),
    ),
  }),
  ...onBroker('subscribeBatches', {
    open: consuming((mq, name, options) => mq.topic(name).subscribeBatches('audit', ignore, options)),
  }),
  ...onBroker('ready', {
    covers: optionsOf('mq WaitOptions'),
    open: ({ url, own }) => ({ call: (options) => own(connect(url)).ready(options) }),
  }),
  ...onBroker('channel', {
    gate: { amqp: ['waiting'] },
    async open({ url, own }) {
      const mq = own(connect(`${url}?channel_max=2`))
      await mq.channel()
      return {
        call: (options) => mq.channel({}, options),
        undo: (channel) => channel.close(),
        isLeft: () =>
          mq.channel().then(
            (channel) => channel.close(),
            () => true,
          ),
      }
    },
  }),
  ...onBroker('a handler', {
    covers: ['mq ConsumeOptions.handlerTimeoutMs'],
    conditions: ['timeout'],
    codes: ['MQ_HANDLER_TIMEOUT'],
    async open({ direct, name, own }) {
      const mq = own(connect(direct))
      const work = blockingWork()
      await mq.queue(name).send(1)
      const consume = (onDead) =>
        mq.queue(name).consume(work.run, { handlerTimeoutMs: TIMEOUT_MS, retryDelaysMs: [], onDead })
      return {
        ...work,
        call: () => new Promise(consume).then(assert.fail),
        isLeft: () => mq.status.consumers[0].running > 0,
      }
    },
  }),
}
