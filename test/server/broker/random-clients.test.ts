import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { FieldValue, MessageProperties } from '../../../src/protocols/amqp/index.ts'
import { effort } from '../../effort.ts'
import { type Channel, table } from './client.ts'
import { MemoryBroker, type MemoryLink } from './memory-broker.ts'

const queue = fc.constantFrom('a', 'b', 'c', 'd')
const exchange = fc.constantFrom('amq.direct', 'amq.topic', 'amq.fanout', 'amq.headers', 'e')
const key = fc.constantFrom('a', 'b', 'c', 'd', 'a.b', '#', '')
const flag = fc.boolean()
const settling = fc.record({ index: fc.nat(9), multiple: flag, requeue: flag })

const queueArgs: fc.Arbitrary<Readonly<Record<string, FieldValue>>> = fc.record(
  {
    'x-message-ttl': fc.constantFrom(0, 10, 1000),
    'x-expires': fc.constantFrom(50, 5000),
    'x-max-length': fc.nat(5),
    'x-max-length-bytes': fc.nat(200),
    'x-overflow': fc.constantFrom('drop-head', 'reject-publish', 'reject-publish-dlx'),
    'x-dead-letter-exchange': fc.constantFrom('', 'amq.topic', 'amq.fanout', 'nowhere'),
    'x-max-priority': fc.nat(4),
    'x-delivery-limit': fc.nat(2),
    'x-single-active-consumer': fc.boolean(),
  },
  { requiredKeys: [] },
)

const messageProperties: fc.Arbitrary<MessageProperties> = fc.record(
  {
    deliveryMode: fc.constantFrom(1, 2),
    priority: fc.nat(6),
    expiration: fc.constantFrom('0', '5', '500'),
    headers: fc.constantFrom(table({}), table({ CC: ['b'], BCC: ['c'] }), table({ color: 'red' })),
    messageId: fc.string({ maxLength: 5 }),
  },
  { requiredKeys: [] },
)

interface Step {
  readonly [fc.toStringMethod]: () => string
  readonly run: (channel: Channel) => void
}

const step = <Fields extends object>(
  weight: number,
  name: string,
  fields: fc.Arbitrary<Fields>,
  run: (channel: Channel, fields: Fields) => void,
): fc.WeightedArbitrary<Step> => ({
  weight,
  arbitrary: fields.map((drawn) => ({
    [fc.toStringMethod]: () => `${name} ${fc.stringify(drawn)}`,
    run: (channel: Channel) => run(channel, drawn),
  })),
})

/** Operations of well-behaved clients, including ordinary mistakes. */
const anyStep: fc.Arbitrary<Step> = fc.oneof(
  step(
    5,
    'declare',
    fc.record({ queue, durable: flag, autoDelete: flag, exclusive: flag, args: queueArgs }),
    (channel, { args, ...fields }) => channel.send('queue.declare', { ...fields, arguments: table(args) }),
  ),
  step(2, 'delete', fc.record({ queue, ifUnused: flag, ifEmpty: flag }), (channel, fields) =>
    channel.send('queue.delete', fields),
  ),
  step(1, 'purge', fc.record({ queue }), (channel, fields) => channel.send('queue.purge', fields)),
  step(
    2,
    'declare exchange',
    fc.record({ durable: flag, autoDelete: flag, type: fc.constantFrom('topic', 'fanout') }),
    (channel, fields) => channel.send('exchange.declare', { exchange: 'e', ...fields }),
  ),
  step(1, 'delete exchange', fc.record({ ifUnused: flag }), (channel, fields) =>
    channel.send('exchange.delete', { exchange: 'e', ...fields }),
  ),
  step(4, 'bind', fc.record({ queue, exchange, routingKey: key }), (channel, fields) =>
    channel.send('queue.bind', fields),
  ),
  step(1, 'unbind', fc.record({ queue, exchange, routingKey: key }), (channel, fields) =>
    channel.send('queue.unbind', fields),
  ),
  step(1, 'bind exchanges', fc.record({ source: exchange, destination: exchange }), (channel, fields) =>
    channel.send('exchange.bind', fields),
  ),
  step(
    12,
    'publish',
    fc.record({
      exchange: fc.oneof(fc.constant(''), exchange),
      routingKey: key,
      bytes: fc.constantFrom(0, 5, 90, 3000),
      mandatory: flag,
      properties: messageProperties,
    }),
    (channel, { exchange: to, routingKey, bytes, mandatory, properties }) =>
      channel.publish(to, routingKey, 'x'.repeat(bytes), properties, { mandatory }),
  ),
  step(
    4,
    'consume',
    fc.record({ queue, noAck: flag, consumerTag: fc.constantFrom('', '', '', 'one') }),
    (channel, fields) => channel.send('basic.consume', fields),
  ),
  step(1, 'cancel', fc.constant({ consumerTag: 'one' }), (channel, fields) =>
    channel.send('basic.cancel', fields),
  ),
  step(3, 'get', fc.record({ queue, noAck: flag }), (channel, fields) => channel.send('basic.get', fields)),
  step(8, 'ack', settling, (channel, { index, multiple }) => {
    const deliveryTag = channel.takeTag(index)
    if (deliveryTag) channel.send('basic.ack', { deliveryTag, multiple })
  }),
  step(6, 'nack', settling, (channel, { index, multiple, requeue }) => {
    const deliveryTag = channel.takeTag(index)
    if (deliveryTag) channel.send('basic.nack', { deliveryTag, multiple, requeue })
  }),
  step(1, 'ack nothing', fc.record({ deliveryTag: fc.nat(12) }), (channel, fields) =>
    channel.send('basic.ack', fields),
  ),
  step(1, 'recover', fc.constant({ requeue: true }), (channel, fields) =>
    channel.send('basic.recover', fields),
  ),
  step(2, 'qos', fc.record({ prefetchCount: fc.nat(3), global: flag }), (channel, fields) =>
    channel.send('basic.qos', fields),
  ),
  step(1, 'confirm', fc.constant({}), (channel) => channel.send('confirm.select')),
  step(1, 'transaction', fc.constant({}), (channel) => channel.send('tx.select')),
  step(1, 'commit', fc.constant({}), (channel) => channel.send('tx.commit')),
)

/** The durable queues with their messages and bindings. */
function lasting({ broker }: MemoryBroker): unknown {
  const host = broker.state.host('/')
  return {
    queues: [...host.queues.values()]
      .filter((one) => one.isLogged)
      .map((one) => [
        one.name,
        one.messageCount,
        [...one.levels.counts()].map(([level, { end, unsettled }]) => [level, end, unsettled]),
      ])
      .sort(),
    bindings: [...host.exchanges.values()]
      .flatMap((one) => [...one.bindings])
      .filter((binding) => binding.isDurable)
      .map(({ source, destination, routingKey }) => `${source.name} ${destination.name} ${routingKey}`)
      .sort(),
  }
}

describe('a broker with concurrent random clients', () => {
  it('becomes idle with every message accounted for, and has the same state after a restart and from a snapshot', async () => {
    const steps = fc.array(fc.tuple(fc.nat(3), anyStep, fc.constantFrom(0, 0, 0, 1, 20)), {
      minLength: 40,
      maxLength: 150,
    })
    const property = fc.asyncProperty(steps, fc.nat(60), async (drawn, held) => {
      const broker = new MemoryBroker({ memoryBytes: 2 ** 20 })
      const peers: { link: MemoryLink; channel: Channel }[] = []
      const connect = async (): Promise<{ link: MemoryLink; channel: Channel }> => {
        const link = broker.link()
        return { link, channel: await (await broker.connect(link)).channel() }
      }
      for (let i = 0; i < 4; i++) peers.push(await connect())
      for (const name of ['a', 'b', 'c'])
        peers[0]!.channel.send('queue.declare', { queue: name, durable: name !== 'c' })
      for (const [index, [who, { run }, ms]] of drawn.entries()) {
        broker.isDiskHeld = index % 60 > held
        const { link, channel } = peers[who]!
        if (link.isClosed || channel.isClosed) {
          broker.isDiskHeld = false
          broker.run()
          if (!link.isClosed) link.destroy()
          peers[who] = await connect()
        }
        run(peers[who]!.channel)
        broker.pass(ms)
        // Let the broker's output arrive.
        await undefined
        await undefined
      }
      broker.isDiskHeld = false
      broker.run()
      for (const { link } of peers) if (!link.isClosed) link.destroy()
      broker.run()
      for (const one of broker.broker.state.host('/').queues.values()) {
        const unsettled = [...one.levels.counts()].reduce((sum, [, level]) => sum + level.unsettled, 0)
        expect([one.name, one.messageCount, one.capacity.inFlight]).toEqual([one.name, unsettled, 0])
        expect(one.isExclusive).toBe(false)
      }
      const expected = lasting(broker)
      expect(lasting(broker.restart())).toEqual(expected)
      expect(lasting(broker.restoreFromSnapshot())).toEqual(expected)
    })
    await fc.assert(property, { numRuns: Math.ceil(100 * effort) })
  })
})
