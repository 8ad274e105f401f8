import { describe, expect, it, vi } from 'vitest'
import { BrokerMachine } from '../../../src/server/broker/core/index.ts'
import { frame, header } from './attacks.ts'
import { type Channel, table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

const MEMORY_BYTES = 2 ** 19
const LARGE_BYTES = 150_000

describe('a broker with more queues than it has memory for', () => {
  it.each([
    { queues: 8, each: 3, bytes: LARGE_BYTES },
    { queues: 40, each: 1, bytes: 33_000 },
    { queues: 300, each: 2, bytes: 600 },
  ])('takes $each of $bytes bytes for each of $queues, and reads none until it is asked', async (load) => {
    const { broker, channel } = await open()
    const queues = await declare(channel, load.queues)
    const read = vi.spyOn(broker.pages, 'read')
    for (let n = 0; n < load.each; n++)
      for (const queue of queues) channel.publish('', queue, `${queue} ${n}`.padEnd(load.bytes))
    expect(heldBy(broker)).toBeLessThanOrEqual(MEMORY_BYTES)
    expect(heldBy(broker.restart({ memoryBytes: MEMORY_BYTES }))).toBeLessThanOrEqual(MEMORY_BYTES)
    expect(read).not.toHaveBeenCalled()
    for (let n = 0; n < load.each; n++)
      for (const queue of queues) expect((await channel.get(queue))?.body.trim()).toBe(`${queue} ${n}`)
    expect(broker.pages.files.size).toBe(0)
    for (const queue of broker.broker.state.logged.values())
      expect(queue.levels.backlogs[0]!.bytes.length, 'a buffer outside the memory budget').toBe(0)
  })

  it('stays within its memory budget when all consumers start at once', async () => {
    const { broker, channel } = await open()
    const queues = await declare(channel, 20)
    for (const queue of queues) channel.publish('', queue, queue.padEnd(LARGE_BYTES))
    expect(heldBy(broker)).toBeLessThanOrEqual(MEMORY_BYTES)
    broker.arePagesHeld = true
    for (const queue of queues) await channel.call('basic.consume', { queue })
    broker.pages.run()
    expect(heldBy(broker)).toBeLessThan(MEMORY_BYTES + 2 * LARGE_BYTES)
    broker.arePagesHeld = false
    broker.run()
    const messages = await Promise.all(queues.map(() => channel.message()))
    expect(messages.map(({ body }) => body.trim()).sort()).toEqual(queues.sort())
  })

  it('lets messages on disk expire on time', async () => {
    const { broker, channel } = await open()
    await declare(channel, 1)
    for (const expiration of ['100', '200']) channel.publish('', 'q0', 'x', { expiration })
    channel.publish('', 'q0', 'x'.repeat(2 * MEMORY_BYTES), { expiration: '300' })
    channel.publish('', 'q0', 'x'.repeat(2 * MEMORY_BYTES))
    expect(heldBy(broker)).toBe(0)
    for (const left of [3, 2, 1]) {
      broker.pass(99)
      expect(await channel.count('q0')).toBe(left + 1)
      broker.pass(1)
      expect(await channel.count('q0')).toBe(left)
    }
  })
})

describe('a message for many queues', () => {
  it.each([true, false])('is on disk once, until the last is done with it (durable: %s)', async (durable) => {
    const { broker, channel } = await open()
    const queues = await declare(channel, 4, durable)
    const bodies = ['before', 'large'.padEnd(MEMORY_BYTES), 'after']
    for (const body of bodies) channel.publish('amq.fanout', '', body)
    for (const queue of queues) {
      expect([...broker.pages.files.values()].filter(({ length }) => length > MEMORY_BYTES).length).toBe(1)
      for (const body of bodies) expect((await channel.get(queue))?.body).toBe(body)
    }
    expect(broker.pages.files.size).toBe(0)
  })

  it('is in memory once, also after log replay or a snapshot, and has its own expiry in each queue', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    for (const [queue, ms] of Object.entries({ short: 100, long: 200 })) {
      await channel.call('queue.declare', { queue, durable: true, arguments: table({ 'x-message-ttl': ms }) })
      await channel.call('queue.bind', { queue, exchange: 'amq.fanout' })
    }
    channel.publish('amq.fanout', '', 'x'.repeat(LARGE_BYTES))
    for (const one of [broker, broker.restart(), broker.restoreFromSnapshot()]) {
      expect(heldBy(one)).toBeLessThan(2 * LARGE_BYTES)
      const asking = await (await one.connect()).channel()
      one.pass(100)
      expect([await asking.count('short'), await asking.count('long')]).toEqual([0, 1])
      one.pass(100)
      expect([await asking.count('long'), heldBy(one)]).toEqual([0, 0])
    }
  })

  it('counts with all its copies while it waits for the log, if it is small', async () => {
    const broker = new MemoryBroker({ publishBufferBytes: 100_000 })
    const channel = await (await broker.connect()).channel()
    await declare(channel, 20)
    broker.isDiskHeld = true
    for (let i = 0; i < 20; i++) channel.publish('amq.fanout', '', 'x'.repeat(1000))
    expect(broker.broker.state.host('/').queues.get('q0')!.capacity.inFlight).toBe(5)
    broker.isDiskHeld = false
    broker.run()
    expect([await channel.count('q0'), broker.broker.journal.waitingBytes]).toEqual([20, 0])
  })
})

describe('a basic.get that waits for the disk', () => {
  async function waitingGet() {
    const { broker, channel: other } = await open()
    await declare(other, 1)
    for (let n = 0; n < 6; n++) other.publish('', 'q0', `${n}`.padEnd(LARGE_BYTES))
    const link = broker.link()
    const channel = await (await broker.connect(link)).channel()
    const queue = broker.broker.state.host('/').queues.get('q0')!
    const hold = vi.spyOn(link, 'hold')
    const release = vi.spyOn(link, 'release')
    const isPaused = (): boolean => hold.mock.calls.length > release.mock.calls.length
    broker.arePagesHeld = true
    while (!isPaused() && queue.messageCount > 0) channel.send('basic.get', { queue: 'q0', noAck: true })
    expect(isPaused()).toBe(true)
    return { broker, other, link, channel, queue, isPaused }
  }

  it.each(['queue.purge', 'queue.delete'] as const)('is answered when %s comes first', async (method) => {
    const { broker, other, channel, isPaused } = await waitingGet()
    await other.call(method, { queue: 'q0' })
    broker.arePagesHeld = false
    broker.run()
    expect(isPaused()).toBe(false)
    await channel.next('basic.get-empty')
    expect([heldBy(broker), broker.pages.files.size]).toEqual([0, 0])
  })

  it('requeues the message when its client disconnects', async () => {
    const { broker, link, queue } = await waitingGet()
    const { messageCount } = queue
    link.destroy()
    broker.arePagesHeld = false
    broker.run()
    expect(queue.messageCount).toBe(messageCount)
  })
})

describe('the buffers of channels', () => {
  const BODY = new Uint8Array(100_000)

  it('count against the quota once there are many, if their messages are incomplete', async () => {
    const broker = new MemoryBroker({ maxMessageBytes: LARGE_BYTES })
    const link = broker.link()
    const client = await broker.connect(link)
    for (let i = 0; i < 150 && !link.isClosed; i++) {
      const channel = await client.channel()
      channel.send('basic.publish', { routingKey: 'q' })
      link.write(header(LARGE_BYTES, channel.number))
      link.write(frame(3, channel.number, BODY))
    }
    expect(link.isClosed).toBe(true)
    await expect(client.control.next('connection.close')).rejects.toMatchObject({ replyCode: 506 })
    expect(broker.broker.partial.total).toBe(0)
  })

  it('are released once there are many, if their messages are complete, and the channels keep working', async () => {
    const { broker, channel } = await open()
    await declare(channel, 1)
    const enqueue = vi.spyOn(broker.broker, 'enqueue')
    channel.publish('', 'q0', BODY)
    channel.publish('', 'q0', 'x')
    const client = await broker.connect()
    for (let i = 0; i < 100; i++) (await client.channel()).publish('', 'nowhere', BODY)
    expect(broker.broker.partial.total).toBe(0)
    channel.publish('', 'q0', 'x')
    expect(enqueue.mock.calls.map(([, buffer]) => buffer.length > BODY.length)).toEqual([true, true, false])
    expect(await channel.count('q0')).toBe(3)
  })
})

it('a snapshot of version 1, whose pages lack expiry and sharing, is read', async () => {
  const broker = new MemoryBroker()
  const loader = new BrokerMachine(broker.broker).restore()
  const snapshot =
    'AQECAQMBLwEBcQEAAAAABQEAAgAABgEAAQEAATIAAAAyAAAAAAAAAAAAAXHOAgAAAAAADgA8AAAAAAAAAAAABAAAzgMAAAAAAARrZXB0zgcE'
  loader.add(Uint8Array.from(Buffer.from(snapshot, 'base64')))
  loader.finish()
  const channel = await (await broker.connect()).channel()
  expect((await channel.get('q'))?.body).toBe('kept')
})

async function open(): Promise<{ broker: MemoryBroker; channel: Channel }> {
  const broker = new MemoryBroker({ memoryBytes: MEMORY_BYTES })
  return { broker, channel: await (await broker.connect()).channel() }
}

/** Declares `q0`, `q1`, … and binds them to `amq.fanout`. */
async function declare(channel: Channel, count: number, durable = true): Promise<string[]> {
  const queues = Array.from({ length: count }, (_, number) => `q${number}`)
  for (const queue of queues) {
    await channel.call('queue.declare', { queue, durable })
    await channel.call('queue.bind', { queue, exchange: 'amq.fanout' })
  }
  return queues
}

function heldBy({ broker }: MemoryBroker): number {
  return broker.memory.heldBytes
}
