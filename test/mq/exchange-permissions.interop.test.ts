import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { startEmbeddedBroker } from '../server/broker/embedded-broker.ts'

/** The permissions that the guide lists, for the subscription `created:shop` and the delays of its topic. */
const OWN = '^created:shop|^created@users'
const SHOP = { configure: OWN, write: `${OWN}|^users$|^amq\\.default$`, read: `${OWN}|^users$` }
const ALL = { configure: '.*', write: '.*', read: '.*' }

const BROKERS = {
  fenbu: () =>
    startEmbeddedBroker({
      mq: {
        users: [
          { name: 'guest', password: 'guest', permissions: { '/': ALL } },
          { name: 'shop', password: 'secret', permissions: { '/': SHOP } },
        ],
      },
    }),
  async RabbitMQ() {
    const broker = await startRealRabbitMq()
    await broker.addUser('shop', 'secret', SHOP)
    return broker
  },
}

it.each(Object.entries(BROKERS))(
  '%s: a user without the configure permission on an exchange uses it with declareExchange: false',
  async (_, start) => {
    const broker = await start()
    const owner = connect(`amqp://guest:guest@127.0.0.1:${broker.port}`)
    const mq = connect(`amqp://shop:secret@127.0.0.1:${broker.port}`)
    onTestFinished(() => Promise.all([owner.close(), mq.close()]).then(broker.stop))
    await (await owner.channel()).call('exchange.declare', {
      exchange: 'users',
      type: 'fanout',
      durable: true,
    })
    const options = { exchange: 'users', exchangeType: 'fanout' }

    await expect(mq.topic('created', { ...options, exchange: 'missing' }).publish(1)).rejects.toMatchObject({
      code: 'MQ_ACCESS_REFUSED',
      message: expect.stringContaining('create it first'),
    })

    const topic = mq.topic('created', { ...options, declareExchange: false })
    const attempts = []
    const dead = []
    const fail = (_event, { attempt }) => {
      attempts.push(attempt)
      throw new Error('declined')
    }
    await topic.subscribe('shop', fail, { retryDelaysMs: [1], onDead() {} })
    await topic.publish(2, { delayMs: 1 })
    await expect.poll(() => attempts).toEqual([1, 2])
    await owner.queue('created:shop.dead').consume((event) => void dead.push(event))
    await expect.poll(() => dead).toEqual([2])
  },
)
