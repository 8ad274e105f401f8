import assert from 'node:assert/strict'
import { jsonCodec } from 'fenbu/mq'
import { forEach, uniqueName, until } from '../../cell.js'
import { CONSUMERS, openConsumer, openMq } from '../../setups/mq.js'
import { abortListener, awaited, decline, listener, plain, validation } from '../kinds.js'

const withCodec = (members) => ({ codec: { ...jsonCodec, ...members } })

/** A use resolves once its message is handled, and rejects if that is dead-lettered. */
async function delivering({ handler, onDead, ...options }) {
  const waiters = []
  const handle = async () => {
    const result = await handler?.()
    waiters.shift().resolve(result)
  }
  const { send } = await openConsumer(handle, {
    ...options,
    onDead(error) {
      const waiter = waiters.shift()
      if (onDead) waiter.resolve()
      else waiter.reject(error)
      return onDead?.()
    },
  })
  return () =>
    new Promise((resolve, reject) => {
      waiters.push({ resolve, reject })
      send(1).catch((error) => waiters.pop()?.reject(error))
    })
}

/** Causes every event of a raw channel. */
async function useChannel(mq, handlers) {
  const channel = await mq.channel(handlers)
  const queue = uniqueName()
  await channel.call('confirm.select')
  await channel.call('queue.declare', { queue, durable: true })
  await channel.call('basic.consume', { queue, noAck: true })
  for (const routingKey of [queue, 'nowhere'])
    channel.publish({ exchange: '', routingKey, mandatory: true }, Buffer.from('1'))
  await channel.call('queue.declare', { queue: uniqueName(), durable: true })
  await channel.call('queue.delete', { queue })
  await channel.close()
}

const DECODING = {
  /** The first message is decoded last, the second fails, and the third needs no promise. */
  async 'ends out of order'(via) {
    const [handled, dead] = [[], []]
    let finishFirst
    const results = {
      1: () =>
        new Promise((resolve) => {
          finishFirst = () => resolve(1)
        }),
      2: async () => decline(),
      3: () => 3,
      4: async () => setImmediate(finishFirst) && 4,
    }
    const receiver = withCodec({ decode: (bytes) => results[jsonCodec.decode(bytes)]() })
    const { send } = await openConsumer((body) => handled.push(...[body].flat()), {
      via,
      receiver,
      concurrency: 4,
      onDead: ({ code }) => dead.push(code),
    })

    await Promise.all([1, 2, 3, 4].map((body) => send(body)))
    await until('end of the messages', () => handled.length + dead.length === 4)
    assert.deepEqual([handled, dead], [[1, 3, 4], ['MQ_MESSAGE_REFUSED']])
  },

  async 'never ends'(via) {
    const ends = []
    const receiver = withCodec({
      decode: (bytes) => new Promise((resolve) => jsonCodec.decode(bytes) && resolve('later')),
    })
    const { send } = await openConsumer((body) => ends.push(String(body)), {
      via,
      receiver,
      concurrency: 2,
      handlerTimeoutMs: 50,
      onDead: ({ code }) => ends.push(code),
    })

    await Promise.all([send(false), send(true)])
    await until('end of the messages', () => ends.length === 2)
    assert.deepEqual(ends.sort(), ['MQ_HANDLER_TIMEOUT', 'later'])
  },
}

export const rows = {
  ...forEach(CONSUMERS, (via) => {
    const inGate = (condition) => (via === 'Queue.consume' ? [condition] : [])
    return {
      [`handler of ${via}`]: awaited([`mq ${via}(handler)`], (handler) => delivering({ via, handler })),
      [`onDead of ${via}`]: listener(
        ['mq ConsumeOptions.onDead'],
        'onDead',
        (onDead) => delivering({ via, handler: decline, onDead }),
        { gate: inGate('rejects') },
      ),
      [`asynchronous decode of ${via}`]: {
        conditions: Object.keys(DECODING),
        gate: inGate('ends out of order'),
        check: (condition) => DECODING[condition](via),
      },
    }
  }),
  ...forEach(['replayDead', 'dropDead'], (method) => ({
    [`where of ${method}`]: awaited([`mq DeadLetterMethods.${method}(options).where`], async (where) => {
      const mq = await openMq()
      const queue = mq.queue(uniqueName())
      await mq.queue(`${queue.name}.dead`).send(1)
      return () => queue[method]({ where })
    }),
  })),
  'handler of a request': awaited([], async (fn) => {
    const { mq, name } = await openConsumer(fn)
    return () => mq.queue(name).request(1)
  }),
  encode: plain(
    ['mq MessageCodec.encode'],
    'codec.encode',
    jsonCodec.encode,
    (encode) => delivering({ sender: withCodec({ encode }) }),
    { gate: ['rejects'] },
  ),
  decode: awaited(['mq MessageCodec.decode'], (decode) => delivering({ receiver: withCodec({ decode }) })),
  'decode of a reply': awaited([], async (decode) => {
    const { mq, name } = await openConsumer(() => 1)
    return () => mq.queue(name, withCodec({ decode })).request(1)
  }),
  'schema of a sender': validation((schema) => delivering({ sender: { schema } })),
  'schema of a consumer': validation((schema) => delivering({ receiver: { schema } })),
  ...forEach(['message', 'confirmed', 'returned', 'cancelled', 'closed'], (name) => ({
    [`${name} of a channel`]: listener([`mq ChannelHandlers.${name}`], 'handler of a channel', async (fn) => {
      const mq = await openMq()
      return () => useChannel(mq, { [name]: fn })
    }),
  })),
  'listener of the signal at a timeout': abortListener(async (listen) => {
    const { send } = await openConsumer((_, { signal }) => listen(signal), { handlerTimeoutMs: 1 })
    await send(1)
  }),
  'listener of the signal at the close': abortListener(async (listen) => {
    let signal
    const { mq, send } = await openConsumer((_, context) => {
      signal = context.signal
    })
    await send(1)
    await Promise.all([listen(await until('message', () => signal)), mq.close()])
  }),
}
