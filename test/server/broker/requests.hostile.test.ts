import { describe, expect, it } from 'vitest'
import { PROTOCOL_HEADER } from '../../../src/protocols/amqp/index.ts'
import { ATTACKS, frame, header } from './attacks.ts'
import type { Channel, Client } from './client.ts'
import { MemoryBroker, type MemoryLink } from './memory-broker.ts'

describe('a client that breaks the rules', () => {
  it.each(Object.entries(ATTACKS))(
    'by %s loses its connection with the right reply code, and other clients are not affected',
    async (_what, { code: replyCode, run }) => {
      const broker = new MemoryBroker()
      const honest = await (await broker.connect()).channel()
      const link = broker.link()
      const client = await broker.connect(link)
      const channel = await client.channel()
      const closed = client.control.next('connection.close')
      run(client, channel)
      await expect(closed).rejects.toMatchObject({ replyCode, closes: 'connection' })
      expect(link.isClosed).toBe(true)
      const { queue } = await honest.call('queue.declare', { exclusive: true })
      honest.publish('', queue, 'x')
      expect((await honest.get(queue))?.body).toBe('x')
    },
  )

  it('by sending larger frames than it agreed to loses its connection', async () => {
    const client = await new MemoryBroker().connect(undefined, { frameBytesMax: 4096 })
    const channel = await client.channel()
    channel.publish('', 'x', 'x'.repeat(4089))
    await expect(channel.next('basic.ack')).rejects.toMatchObject({ replyCode: 501 })
  })

  it('by using another protocol version receives the supported one', async () => {
    const link = new MemoryBroker().link()
    const answer = new Promise((resolve) => {
      link.onData = resolve
    })
    link.write(Uint8Array.of(0x41, 0x4d, 0x51, 0x50, 1, 1, 0, 10))
    expect(await answer).toEqual(PROTOCOL_HEADER)
    await link.gone
  })
})

describe('a client that exceeds a limit', () => {
  it('loses its channel for a message that is too large, before any of its body is held', async () => {
    const broker = new MemoryBroker({ maxMessageBytes: 1000 })
    const channel = await (await broker.connect()).channel()
    channel.publish('', 'q', 'x'.repeat(1001))
    await expect(channel.next('basic.ack')).rejects.toMatchObject({ replyCode: 406, closes: 'channel' })
  })

  it('loses its connection if it begins large messages on all its channels, and a modest one goes on', async () => {
    const broker = new MemoryBroker({ maxMessageBytes: 300_000 })
    const begin = async (client: Client, link: MemoryLink): Promise<void> => {
      const channel = await client.channel()
      channel.send('basic.publish', { routingKey: 'q' })
      link.write(header(300_000, channel.number))
      for (let i = 0; i < 2; i++) link.write(frame(3, channel.number, new Uint8Array(100_000)))
    }
    const [modest, greedy] = [broker.link(), broker.link()]
    const honest = await broker.connect(modest)
    await begin(honest, modest)
    const client = await broker.connect(greedy)
    const closed = client.control.next('connection.close')
    const flood = async (): Promise<void> => {
      while (!greedy.isClosed) await begin(client, greedy)
    }
    await Promise.all([
      expect(closed).rejects.toMatchObject({ replyCode: 506 }),
      flood().catch(() => undefined),
    ])
    expect(modest.isClosed).toBe(false)
    expect(broker.broker.partial.total).toBeLessThan(600_000)
  })

  it('loses its connection if it begins transactions on all its channels', async () => {
    const broker = new MemoryBroker({ maxMessageBytes: 10_000 })
    const client = await broker.connect()
    const closed = client.control.next('connection.close')
    const flood = async (): Promise<void> => {
      for (;;) {
        const channel = await client.channel()
        await channel.call('tx.select')
        for (let i = 0; i < 5; i++) channel.publish('', 'q', 'x'.repeat(10_000))
      }
    }
    await Promise.all([
      expect(closed).rejects.toMatchObject({ replyCode: 506 }),
      flood().catch(() => undefined),
    ])
    expect(broker.broker.partial.total).toBe(0)
  })

  it('loses its connections if it opens channels and consumers on many, and a modest one goes on', async () => {
    const broker = new MemoryBroker({ maxClientObjects: 60 })
    const honest = await (await broker.connect()).channel()
    const { queue } = await honest.call('queue.declare', {})
    const flood = async (): Promise<void> => {
      const client = await broker.connect()
      const closed = client.control.next('connection.close')
      const open = async (): Promise<void> => {
        for (let i = 0; i < 12; i++) await (await client.channel()).call('basic.consume', { queue })
      }
      await Promise.race([open(), closed])
    }
    const ends = await Promise.allSettled([flood(), flood(), flood(), flood()])
    const refusals = ends.flatMap((end) => (end.status === 'rejected' ? [end.reason] : []))
    expect(refusals.length).toBeGreaterThan(0)
    for (const refusal of refusals)
      expect(refusal).toMatchObject({ replyCode: 506, message: expect.stringContaining('maxClientObjects') })
    expect(broker.broker.opened.total).toBeLessThanOrEqual(60)
    expect(await honest.count(queue)).toBe(0)
  })

  it('loses its connection if it gets messages without end and settles none, and a modest one goes on', async () => {
    const broker = new MemoryBroker({ maxUnacknowledged: 1_000 })
    const honest = await (await broker.connect()).channel()
    const queue = await queueWith(honest, 1_001)
    await honest.get(queue, false)
    const modest = broker.broker.unacked.total
    const client = await broker.connect()
    const closed = client.control.next('connection.close')
    const flood = async (): Promise<void> => {
      for (let i = 0; i < 1_000; i++) {
        const channel = i % 100 === 0 ? await client.channel() : client.at(1 + Math.floor(i / 100))
        await channel.get(queue, false)
      }
    }
    await Promise.all([
      expect(closed).rejects.toMatchObject({
        replyCode: 506,
        message: expect.stringContaining('maxUnacknowledged'),
      }),
      flood().catch(() => undefined),
    ])
    expect(broker.broker.unacked.total).toBe(modest)
    expect(await honest.count(queue)).toBe(1_000)
  })

  it('and consumes without a prefetch gets a share of the quota, and the rest as it acknowledges', async () => {
    const broker = new MemoryBroker({ maxUnacknowledged: 10_000 })
    const channel = await (await broker.connect()).channel()
    const queue = await queueWith(channel, 1_500)
    await channel.call('basic.consume', { queue })
    const left = await channel.count(queue)
    expect(left).toBeGreaterThan(200)
    expect(left).toBeLessThanOrEqual(500)
    for (let i = 0; i < 3; i++) {
      channel.send('basic.ack', { deliveryTag: 0, multiple: true })
      await channel.call('basic.qos')
    }
    expect(await channel.count(queue)).toBe(0)
  })

  it('uses no quota for settled or no-ack deliveries behind an unacknowledged one', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    const queue = await queueWith(channel, 600)
    await channel.get(queue, false)
    const { total } = broker.broker.unacked
    for (let i = 0; i < 200; i++) await channel.get(queue, true)
    for (let i = 0; i < 200; i++) {
      const got = await channel.get(queue, false)
      channel.send('basic.ack', { deliveryTag: got!.fields['deliveryTag'] as number })
    }
    expect(broker.broker.unacked.total).toBe(total)
  })

  it('releases the quota of closed channels', async () => {
    const broker = new MemoryBroker()
    const link = broker.link()
    const client = await broker.connect(link)
    const [channel, other] = [await client.channel(), await client.channel()]
    const { queue } = await channel.call('queue.declare', {})
    for (const consumerTag of ['a', 'b', 'c']) await channel.call('basic.consume', { queue, consumerTag })
    expect(broker.broker.opened.total).toBe(5)
    await channel.call('basic.cancel', { consumerTag: 'a' })
    await channel.call('basic.cancel', { consumerTag: 'a' })
    await other.call('channel.close')
    expect(broker.broker.opened.total).toBe(3)
    await channel.call('queue.delete', { queue })
    expect(broker.broker.opened.total).toBe(1)
    link.destroy()
    expect(broker.broker.opened.total).toBe(0)
  })

  it('may declare, bind and consume only so much', async () => {
    const broker = new MemoryBroker({ maxObjects: 20 })
    const channel = await (await broker.connect()).channel()
    const declare = async (): Promise<void> => {
      for (let i = 0; i < 30; i++) await channel.call('queue.declare', { queue: `q${i}` })
    }
    await expect(declare()).rejects.toMatchObject({
      replyCode: 406,
      message: expect.stringContaining('maxObjects'),
    })
  })

  it('is refused a transaction as soon as it exceeds one log entry', async () => {
    const channel = await (await new MemoryBroker().connect()).channel()
    await channel.call('tx.select')
    for (let i = 0; i < 8; i++) channel.publish('', 'q', 'x'.repeat(10_000))
    await expect(channel.next('basic.ack')).rejects.toMatchObject({ replyCode: 406 })
  })
})

async function queueWith(channel: Channel, messages: number): Promise<string> {
  const { queue } = await channel.call('queue.declare', {})
  for (let i = 0; i < messages; i++) channel.publish('', queue, 'x')
  return queue
}
