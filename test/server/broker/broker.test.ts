import { describe, expect, it } from 'vitest'
import { table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

const PERSISTENT = { deliveryMode: 2 } as const

describe('dead letters', () => {
  const TO_DEAD = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' }

  it.each([
    ['at-least-once', 2],
    ['at-most-once', 1],
  ])('that go %s leave %i messages in a full queue that had one', async (strategy, count) => {
    const channel = await (await new MemoryBroker().connect()).channel()
    const full = table({ 'x-max-length': 1, 'x-overflow': 'reject-publish' })
    const dying = table({ ...TO_DEAD, 'x-message-ttl': 0, 'x-dead-letter-strategy': strategy })
    await channel.call('queue.declare', { queue: 'dead', durable: true, arguments: full })
    await channel.call('queue.declare', { queue: 'q', durable: true, arguments: dying })
    for (const queue of ['dead', 'q']) channel.publish('', queue, 'x')
    expect(await channel.count('dead')).toBe(count)
  })

  it("of a rejected message do not use up that message's capacity in another queue", async () => {
    const channel = await (await new MemoryBroker().connect()).channel()
    const small = table({ 'x-max-length': 1, 'x-overflow': 'reject-publish' })
    const full = table({ ...TO_DEAD, 'x-max-length': 0, 'x-overflow': 'reject-publish-dlx' })
    await channel.call('queue.declare', { queue: 'dead', arguments: small })
    await channel.call('queue.declare', { queue: 'q', arguments: full })
    channel.publish('', 'q', 'x', { headers: table({ CC: ['dead'] }) })
    expect(await channel.count('dead')).toBe(1)
  })

  it('of a transaction may exceed one log entry', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'dead', durable: true })
    await channel.call('queue.declare', { queue: 'q', durable: true, arguments: table(TO_DEAD) })
    for (let i = 0; i < 3; i++) {
      channel.publish('', 'q', new Uint8Array(40_000))
      await channel.get('q', false)
    }
    await channel.call('tx.select')
    channel.send('basic.nack', { multiple: true })
    await channel.call('tx.commit')
    const after = await (await broker.restart().connect()).channel()
    expect([await after.count('q'), await after.count('dead')]).toEqual([0, 3])
  })
})

describe('a broker whose disk is slow', () => {
  it('confirms no message, answers no declaration and delivers nothing before it is durable', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    await channel.call('basic.consume', { queue: 'q', noAck: true })
    await channel.call('confirm.select')
    broker.isDiskHeld = true
    const seen: string[] = []
    void channel.next('basic.ack').then(() => seen.push('confirmed'))
    void channel.message().then(() => seen.push('delivered'))
    channel.publish('', 'q', 'x', PERSISTENT)
    const declared = channel.call('queue.declare', { queue: 'other', durable: true })
    void declared.then(() => seen.push('declared'))
    await turns()
    expect(seen).toEqual([])
    broker.isDiskHeld = false
    broker.run()
    await declared
    expect(seen.sort()).toEqual(['confirmed', 'declared', 'delivered'])
  })

  it('answers a read of a queue only after earlier messages are in it', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    broker.isDiskHeld = true
    channel.publish('', 'q', 'x')
    const got = channel.get('q')
    await turns()
    broker.isDiskHeld = false
    broker.run()
    expect((await got)?.body).toBe('x')
  })

  it('stops reading from publishers when too much is unsynced, and resumes later', async () => {
    const broker = new MemoryBroker({ publishBufferBytes: 10_000 })
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    broker.isDiskHeld = true
    for (let i = 0; i < 100; i++) channel.publish('', 'q', 'x'.repeat(1000))
    expect(broker.broker.journal.waitingBytes).toBeLessThan(13_000)
    broker.isDiskHeld = false
    broker.run()
    expect(await channel.count('q')).toBe(100)
  })
})

describe('a broker whose memory is full', () => {
  it('blocks publishers until pages are written to disk', async () => {
    const broker = new MemoryBroker({ memoryBytes: 2 ** 19 })
    const client = await broker.connect()
    const channel = await client.channel()
    await channel.call('queue.declare', { queue: 'q' })
    broker.arePagesHeld = true
    for (let i = 0; i < 200; i++) channel.publish('', 'q', 'x'.repeat(10_000))
    expect(await client.control.next('connection.blocked')).toEqual({ reason: 'low on memory' })
    expect(broker.broker.memory.heldBytes).toBeLessThan(1_500_000)
    broker.arePagesHeld = false
    broker.run()
    await client.control.next('connection.unblocked')
    expect(await channel.count('q')).toBe(200)
  })
})

describe('a broker whose log is gone', () => {
  it('nacks messages that its log rejects', async () => {
    const broker = new MemoryBroker()
    const client = await broker.connect()
    const [channel, other] = [await client.channel(), await client.channel()]
    await channel.call('queue.declare', { queue: 'q', durable: true })
    await channel.call('confirm.select')
    broker.isLogGone = true
    channel.publish('', 'q', 'x', PERSISTENT)
    expect(await channel.confirmed()).toBe('basic.nack')
    const declared = other.call('queue.declare', { queue: 'other', durable: true })
    await expect(declared).rejects.toMatchObject({ replyCode: 541, closes: 'connection' })
  })
})

describe('a broker that stops', () => {
  it('confirms the accepted messages before it closes a connection', async () => {
    const broker = new MemoryBroker()
    const link = broker.link()
    const client = await broker.connect(link)
    const channel = await client.channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    await channel.call('confirm.select')
    broker.isDiskHeld = true
    channel.publish('', 'q', 'x', PERSISTENT)
    link.shutDown()
    await turns()
    expect(link.isClosed).toBe(false)
    broker.isDiskHeld = false
    broker.run()
    expect(await channel.next('basic.ack')).toMatchObject({ deliveryTag: 1 })
    await expect(client.control.next('connection.close')).rejects.toMatchObject({ replyCode: 320 })
  })
})

describe('a broker whose disk is full', () => {
  it('sends connection.blocked with the reason, and later connection.unblocked', async () => {
    const broker = new MemoryBroker()
    const client = await broker.connect()
    const channel = await client.channel()
    broker.broker.setAlarm('low on disk')
    channel.publish('', 'nowhere', 'x')
    expect(await client.control.next('connection.blocked')).toEqual({ reason: 'low on disk' })
    const declared = channel.call('queue.declare', { queue: 'q' })
    broker.broker.setAlarm(undefined)
    broker.run()
    await client.control.next('connection.unblocked')
    await declared
  })
})

describe('a broker that was killed', () => {
  it('keeps an auto-delete exchange that was declared again after its deletion', async () => {
    const before = new MemoryBroker()
    const channel = await (await before.connect()).channel()
    const exchange = { exchange: 'events', type: 'fanout', durable: true, autoDelete: true }
    await channel.call('queue.declare', { queue: 'q', durable: true })
    await channel.call('exchange.declare', exchange)
    await channel.call('queue.bind', { queue: 'q', exchange: 'events' })
    await channel.call('queue.unbind', { queue: 'q', exchange: 'events' })
    await channel.call('exchange.declare', exchange)
    expect(before.restart().broker.state.host('/').exchanges.has('events')).toBe(true)
  })

  it('has every confirmed message, marked as redelivered, and none that was acknowledged', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', {
      queue: 'q',
      durable: true,
      arguments: table({ 'x-max-priority': 3 }),
    })
    for (let i = 0; i < 6; i++) channel.publish('', 'q', `${i}`, { ...PERSISTENT, priority: i % 3 })
    for (const expected of ['2', '5', '1']) {
      const got = await channel.get('q', false)
      expect(got?.body).toBe(expected)
      if (expected !== '5') channel.send('basic.ack', { deliveryTag: got!.fields['deliveryTag'] as number })
    }
    for (const next of [broker.restart(), broker.restoreFromSnapshot()]) {
      const after = await (await next.connect()).channel()
      const left = []
      for (let got = await after.get('q'); got; got = await after.get('q'))
        left.push([got.body, got.fields['redelivered']])
      expect(left).toEqual([
        ['5', true],
        ['4', true],
        ['0', true],
        ['3', true],
      ])
    }
  })

  it('in the middle of a large message has nothing of it, and takes the next one', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    const large = 'large '.repeat(40_000)
    channel.publish('', 'q', large)
    const whole = broker.restart()
    broker.log.entries.pop()
    const cut = broker.restart()
    for (const [next, count] of [
      [whole, 2],
      [cut, 1],
    ] as const) {
      const after = await (await next.connect()).channel()
      after.publish('', 'q', large)
      expect(await after.count('q')).toBe(count)
      expect((await after.get('q'))?.body === large).toBe(true)
    }
  })

  it('has all of a transaction, or nothing', async () => {
    const broker = new MemoryBroker({}, undefined, 2 ** 20)
    const channel = await (await broker.connect()).channel()
    for (const queue of ['a', 'b']) await channel.call('queue.declare', { queue, durable: true })
    channel.publish('', 'a', 'old')
    await channel.call('tx.select')
    await channel.get('a', false)
    const before = broker.log.entries.length
    channel.send('basic.ack', { deliveryTag: 1 })
    for (const queue of ['a', 'b']) for (let i = 0; i < 100; i++) channel.publish('', queue, 'x'.repeat(3000))
    await channel.call('tx.commit')
    expect(broker.log.entries.length).toBe(before + 1)
    await channel.call('tx.rollback')
    for (let i = 0; i < 11; i++) channel.publish('', 'a', 'x'.repeat(100_000))
    await expect(channel.call('tx.commit')).rejects.toMatchObject({ replyCode: 406 })
  })
})

describe('a broker that was shut down cleanly', () => {
  it('does not mark undelivered messages as redelivered, until it is killed', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    for (const body of ['handed out', 'new', 'newer']) channel.publish('', 'q', body, PERSISTENT)
    await channel.get('q', false)
    const marks = async (next: MemoryBroker, count: number): Promise<unknown[]> => {
      const after = await (await next.connect()).channel()
      const got = []
      for (let i = 0; i < count; i++) got.push((await after.get('q', false))?.fields['redelivered'])
      return got
    }
    const second = broker.stop().restart().stop().restart()
    expect(await marks(second, 2)).toEqual([true, false])
    expect(await marks(second.restart(), 3)).toEqual([true, true, true])
  })
})

describe('a queue of many messages', () => {
  it('does not starve other work while they expire', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', arguments: table({ 'x-message-ttl': 10 }) })
    for (let i = 0; i < 2500; i++) channel.publish('', 'q', 'x')
    broker.nowMs += 100
    broker.broker.tick(broker.nowMs)
    const [queue] = broker.broker.state.host('/').queues.values()
    expect(queue?.messageCount).toBe(500)
    broker.run()
    expect(queue?.messageCount).toBe(0)
  })
})

describe('a message with a short TTL', () => {
  it('expires on time after basic.get has taken the message before it', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q' })
    channel.publish('', 'q', 'patient')
    channel.publish('', 'q', 'hasty', { expiration: '50' })
    const [queue] = broker.broker.state.host('/').queues.values()
    expect((await channel.get('q'))?.body).toBe('patient')
    expect(queue?.messageCount).toBe(1)
    broker.pass(50)
    expect(queue?.messageCount).toBe(0)
  })
})

describe('a message that expires behind one of a higher priority', () => {
  it('expires only at the head, as in RabbitMQ, and causes no ticks until then', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', arguments: table({ 'x-max-priority': 1 }) })
    channel.publish('', 'q', 'hasty', { priority: 0, expiration: '5' })
    channel.publish('', 'q', 'important', { priority: 1 })
    broker.pass(10_000)
    expect((await channel.get('q'))?.body).toBe('important')
    expect(await channel.get('q')).toBeUndefined()
  })
})

describe('a message with a TTL of 0', () => {
  it('reaches a waiting consumer, however slow the disk is, and expires if there is none', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    for (const queue of ['q', 'nobody']) await channel.call('queue.declare', { queue, durable: true })
    await channel.call('basic.consume', { queue: 'q', noAck: true })
    broker.isDiskHeld = true
    for (const queue of ['q', 'nobody']) channel.publish('', queue, 'now', { expiration: '0' })
    broker.pass(20)
    broker.isDiskHeld = false
    broker.run()
    expect((await channel.message()).body).toBe('now')
    expect(await channel.count('nobody')).toBe(0)
  })
})

describe('a message that expires behind another', () => {
  it('is dead-lettered as soon as that one is fetched', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'dead' })
    const deadLetterArgs = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' }
    await channel.call('queue.declare', { queue: 'q', arguments: table(deadLetterArgs) })
    channel.publish('', 'q', 'first')
    channel.publish('', 'q', 'second', { expiration: '10' })
    broker.pass(20)
    expect((await channel.get('q'))?.body).toBe('first')
    broker.pass(0)
    expect((await channel.get('dead'))?.body).toBe('second')
  })
})

describe('a consumer', () => {
  it('that does not read gets no more than its write buffer holds', async () => {
    const broker = new MemoryBroker()
    const link = broker.link()
    const channel = await (await broker.connect(link)).channel()
    await channel.call('queue.declare', { queue: 'q' })
    await channel.call('basic.consume', { queue: 'q', noAck: true })
    link.isFull = true
    for (let i = 0; i < 3; i++) channel.publish('', 'q', `${i}`)
    expect(await channel.count('q')).toBe(3)
    link.isFull = false
    link.writable()
    expect((await channel.message()).body).toBe('0')
  })

  it('that never acknowledges loses its channel after a while, and others get the messages', async () => {
    const broker = new MemoryBroker({ consumerTimeoutMs: 1000 })
    const client = await broker.connect()
    const [slow, other] = [await client.channel(), await client.channel()]
    await slow.call('queue.declare', { queue: 'q' })
    await slow.call('basic.consume', { queue: 'q' })
    for (const body of ['taken', 'forgotten']) {
      slow.publish('', 'q', body)
      await slow.message()
      if (body === 'taken') slow.send('basic.ack', { deliveryTag: 1 })
      broker.pass(900)
    }
    expect(slow.isClosed).toBe(false)
    broker.pass(1000)
    await expect(slow.next('basic.ack')).rejects.toMatchObject({ replyCode: 406, closes: 'channel' })
    expect(await other.get('q')).toMatchObject({ body: 'forgotten', fields: { redelivered: true } })
  })

  it('that requeues a message up to the delivery limit does not receive it again', async () => {
    const broker = new MemoryBroker()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'dead' })
    const args = { 'x-delivery-limit': 2, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' }
    await channel.call('queue.declare', { queue: 'q', durable: true, arguments: table(args) })
    channel.publish('', 'q', 'poison')
    for (let failures = 0; failures < 3; failures++) {
      const got = await channel.get('q', false)
      expect(got?.body).toBe('poison')
      channel.send('basic.reject', { deliveryTag: got!.fields['deliveryTag'] as number, requeue: true })
    }
    expect(await channel.get('q')).toBeUndefined()
    const letter = await channel.get('dead')
    expect(letter?.properties.headers?.get('x-first-death-reason')).toBe('delivery_limit')
  })
})

/** Waits until all pending promise callbacks have run. */
async function turns(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve))
}
