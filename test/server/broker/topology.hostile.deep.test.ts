import { describe, expect, it, vi } from 'vitest'
import { EMPTY_TABLE } from '../../../src/protocols/amqp/field-table.ts'
import type { Consumer } from '../../../src/server/broker/core/queue/consumer.ts'
import { ConsumerList } from '../../../src/server/broker/core/queue/consumer-list.ts'
import type { Exchange } from '../../../src/server/broker/core/topology/exchange.ts'
import { VirtualHost } from '../../../src/server/broker/core/topology/virtual-host.ts'
import { type Channel, table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

async function open(broker: MemoryBroker): Promise<Channel> {
  return await (await broker.connect()).channel()
}

describe('the topology of a hostile client', () => {
  it('changes as fast when one destination has hundreds of thousands of bindings', () => {
    const host = new VirtualHost('/')
    const declaration = { type: 'direct', isDurable: false, isAutoDelete: false, isInternal: false }
    const [source, destination] = ['from', 'to'].map((name) =>
      host.addExchange({ name, ...declaration, args: EMPTY_TABLE }),
    ) as [Exchange, Exchange]
    // A linear search per binding would take minutes here.
    for (let i = 0; i < 150_000; i++) host.addBinding(source, destination, `${i}`, EMPTY_TABLE)
    for (const i of [1, 2, 1]) host.addBinding(source, destination, 'k', new Map([['i', i]]))
    expect(source.bindings.size).toBe(150_002)
    host.removeExchange(destination)
    expect(source.bindings.size).toBe(0)
  })

  it.each(['constructor', '__proto__'])(
    'may have an exchange "%s", which a snapshot keeps',
    async (exchange) => {
      const broker = new MemoryBroker()
      const channel = await open(broker)
      await channel.call('exchange.declare', { exchange, type: 'fanout', durable: true })
      await channel.call('queue.declare', { queue: 'q', durable: true })
      await channel.call('queue.bind', { queue: 'q', exchange })
      const after = await open(broker.restoreFromSnapshot())
      after.publish(exchange, '', 'x')
      expect(await after.count('q')).toBe(1)
    },
  )

  it('limits the number of CC and BCC keys', async () => {
    const channel = await open(new MemoryBroker())
    channel.publish('amq.topic', 'a', 'x', {
      headers: table({ CC: ['.'.repeat(600)], BCC: ['.'.repeat(600)] }),
    })
    await expect(channel.call('basic.qos')).rejects.toMatchObject({ replyCode: 406, closes: 'channel' })
  })

  it('may be a chain of any length, for routing, dead-lettering and auto-deletion', async () => {
    const channel = await open(new MemoryBroker())
    const [length, last] = [20_000, 'e19999']
    for (let i = 0; i < length; i++)
      channel.send('exchange.declare', { exchange: `e${i}`, type: 'fanout', autoDelete: true, noWait: true })
    for (let i = 1; i < length; i++)
      channel.send('exchange.bind', { destination: `e${i}`, source: `e${i - 1}`, noWait: true })
    await channel.call('queue.declare', { queue: 'end' })
    await channel.call('queue.bind', { queue: 'end', exchange: last })
    const deadLetterArgs = { 'x-message-ttl': 0, 'x-dead-letter-exchange': 'e0' }
    await channel.call('queue.declare', { queue: 'dying', arguments: table(deadLetterArgs) })
    channel.publish('e0', '', 'alive')
    channel.publish('', 'dying', 'dead')
    await expect.poll(() => channel.count('end')).toBe(2)
    await channel.call('queue.delete', { queue: 'end' })
    await expect(channel.call('exchange.declare', { exchange: 'e0', passive: true })).rejects.toMatchObject({
      replyCode: 404,
    })
  })

  it('cannot starve other clients with one message that is dead-lettered into ever more queues', async () => {
    const broker = new MemoryBroker()
    const channel = await open(broker)
    const layers = 4
    for (let layer = 0; layer <= layers; layer++)
      await channel.call('exchange.declare', { exchange: `l${layer}`, type: 'fanout' })
    for (let layer = 0; layer < layers; layer++)
      for (let i = 0; i < 10; i++) {
        const deadLetterArgs = { 'x-max-length': 0, 'x-dead-letter-exchange': `l${layer + 1}` }
        const queue = `q${layer}-${i}`
        await channel.call('queue.declare', { queue, arguments: table(deadLetterArgs) })
        await channel.call('queue.bind', { queue, exchange: `l${layer}` })
      }
    const ticks = vi.spyOn(broker.broker, 'tick')
    channel.publish('l0', '', 'boom')
    await channel.count('q0-0')
    // Others are served after each thousand of the eleven thousand dead letters.
    expect(ticks.mock.calls.length).toBeGreaterThan(11)
  })

  it.each([
    { 'x-dead-letter-exchange': 'x'.repeat(256) },
    { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': '键'.repeat(86) },
  ])('cannot use a dead-letter exchange or routing key that exceeds a short string', async (args) => {
    const channel = await open(new MemoryBroker())
    await expect(
      channel.call('queue.declare', { queue: 'q', arguments: table({ 'x-message-ttl': 0, ...args }) }),
    ).rejects.toMatchObject({ replyCode: 406, message: expect.stringContaining('invalid arg') })
  })

  it('cancels hundreds of thousands of consumers of one queue at once', () => {
    const consumers = new ConsumerList(false)
    const many = Array.from({ length: 400_000 }, () => ({ priority: 0, isReady: true }) as Consumer)
    for (const consumer of many) consumers.add(consumer)
    const first = consumers.next()!
    // A linear search and shift per consumer would take minutes here.
    for (const half of [many.slice(200_000), many.slice(0, 200_000)])
      for (const consumer of half) if (consumer !== many[7]) consumers.remove(consumer)
    expect([first, consumers.next(), consumers.next()]).toEqual([many[0], many[7], many[7]])
    expect(consumers.size).toBe(1)
  })

  it('counts large arguments towards maxObjects', async () => {
    const channel = await open(new MemoryBroker({ maxObjects: 1_000 }))
    const long = { arguments: table({ note: 'x'.repeat(50 * 1024) }) }
    const fill = async (): Promise<void> => {
      for (let i = 0; i < 10; i++) {
        await channel.call('exchange.declare', { exchange: `x${i}`, type: 'headers', ...long })
        await channel.call('queue.declare', { queue: `q${i}`, ...long })
        await channel.call('queue.bind', { queue: `q${i}`, exchange: `x${i}`, ...long })
      }
    }
    await expect(fill()).rejects.toMatchObject({ message: expect.stringContaining('maxObjects') })
  })

  it('counts each word of a topic pattern towards maxObjects', async () => {
    const channel = await open(new MemoryBroker({ maxObjects: 1_000 }))
    await channel.call('queue.declare', { queue: 'q' })
    const words = '.a'.repeat(99)
    const bind = async (): Promise<void> => {
      for (let i = 0; i < 20; i++)
        await channel.call('queue.bind', {
          queue: 'q',
          exchange: 'amq.topic',
          routingKey: `${i}${words}`,
        })
    }
    await expect(bind()).rejects.toMatchObject({
      replyCode: 406,
      message: expect.stringContaining('maxObjects'),
    })
  })
})
