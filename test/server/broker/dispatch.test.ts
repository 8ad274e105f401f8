import { expect, it } from 'vitest'
import { table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

const DAY_MS = 24 * 3_600_000

it('alternates between the channels of a connection whose write buffer is the bottleneck', async () => {
  const broker = new MemoryBroker()
  const link = broker.link()
  const client = await broker.connect(link)
  const channels = [await client.channel(), await client.channel()]
  link.isFull = true
  for (const channel of channels) {
    const { queue } = await channel.call('queue.declare', { exclusive: true })
    for (let i = 0; i < 10; i++) channel.publish('', queue, 'x')
    await channel.call('basic.consume', { queue, noAck: true })
  }
  // The buffer takes one delivery at a time.
  Object.defineProperty(link, 'isFull', { get: () => link.writer.length > 0 })
  for (let i = 0; i < 6; i++) link.writable()
  await Promise.resolve()
  expect(channels.map((channel) => channel.takeMessages().length)).toEqual([3, 3])
})

it('applies a length limit before a request, also if that takes several ticks and pages on disk', async () => {
  const broker = new MemoryBroker({ memoryBytes: 2 ** 16 })
  const client = await broker.connect()
  const channel = await client.channel()
  await channel.call('queue.declare', { queue: 'q', durable: true, arguments: table({ 'x-max-length': 1 }) })
  const count = client.together(() => {
    for (let i = 1; i <= 5_000; i++) channel.publish('', 'q', `${i}`.padEnd(100))
    return channel.count('q')
  })
  expect(await count).toBe(1)
  expect((await channel.get('q'))?.body.trim()).toBe('5000')
})

it('expires a message after 60 days and not earlier, also across a restart and a snapshot', async () => {
  const first = new MemoryBroker()
  const publisher = await (await first.connect()).channel()
  await publisher.call('queue.declare', { queue: 'q', durable: true })
  publisher.publish('', 'q', 'x', { expiration: String(60 * DAY_MS) })
  for (const broker of [first.restoreFromSnapshot(), first.restart()]) {
    const channel = await (await broker.connect()).channel()
    broker.pass(60 * DAY_MS - 1)
    expect(await channel.count('q')).toBe(1)
    broker.pass(1)
    expect(await channel.count('q')).toBe(0)
  }
})

it('has no delivery limit if x-delivery-limit is negative', async () => {
  const channel = await (await new MemoryBroker().connect()).channel()
  const args = table({ 'x-queue-type': 'quorum', 'x-delivery-limit': -1 })
  await channel.call('queue.declare', { queue: 'q', durable: true, arguments: args })
  channel.publish('', 'q', 'x')
  await channel.get('q', false)
  channel.send('basic.reject', { deliveryTag: 1, requeue: true })
  expect(await channel.count('q')).toBe(1)
})
