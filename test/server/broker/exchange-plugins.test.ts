import { describe, expect, it } from 'vitest'
import { BrokerMachine, PageReferences } from '../../../src/server/broker/core/index.ts'
import { table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

const channelOf = async (broker) => await (await broker.connect()).channel()

async function drained(channel, queue) {
  const messages = []
  for (let next = await channel.get(queue); next; next = await channel.get(queue)) messages.push(next)
  return messages
}

const bodies = async (channel, queue = 'q') => (await drained(channel, queue)).map(({ body }) => body)

describe('x-delayed-message', () => {
  async function start(options = {}, durable = true) {
    const broker = new MemoryBroker(options)
    const channel = await channelOf(broker)
    const args = table({ 'x-delayed-type': 'direct' })
    await channel.call('exchange.declare', {
      exchange: 'x',
      type: 'x-delayed-message',
      durable,
      arguments: args,
    })
    await channel.call('queue.declare', { queue: 'q', durable: true })
    await channel.call('queue.bind', { queue: 'q', exchange: 'x', routingKey: 'k' })
    const publish = (body, delay, more = {}) =>
      channel.publish('x', 'k', body, { headers: table({ 'x-delay': delay }), ...more })
    return { broker, channel, publish }
  }

  it.each([true, false])('routes each message when it is due, in order (durable: %s)', async (durable) => {
    const { broker, channel, publish } = await start({}, durable)
    for (const [body, delay] of [
      ['c', 5_000],
      ['a', 100],
      ['b', '100'],
      ['now', -1],
    ])
      publish(body, delay)
    broker.pass(99)
    expect(await bodies(channel)).toEqual(['now'])
    broker.pass(1)
    expect(await bodies(channel)).toEqual(['a', 'b'])
    broker.pass(4_900)
    expect((await channel.get('q')).properties.headers).toEqual(table({ 'x-delay': -5_000 }))
  })

  it('starts the TTL of a message after its delay', async () => {
    const { broker, channel, publish } = await start()
    publish('a', 1_000, { expiration: '50' })
    broker.pass(1_049)
    expect(await channel.count('q')).toBe(1)
    broker.pass(1)
    expect(await channel.count('q')).toBe(0)
  })

  it.each(['restart', 'restoreFromSnapshot'])(
    'keeps the waiting messages and their due times after %s',
    async (recover) => {
      const { broker, channel, publish } = await start()
      publish('late', 2_000)
      publish('early', 10)
      broker.pass(10)
      expect(await bodies(channel)).toEqual(['early'])
      const next = broker[recover]()
      next.pass(1_000_000 + 1_999 - next.nowMs)
      expect(await bodies(await channelOf(next))).toEqual([])
      next.pass(1)
      expect(await bodies(await channelOf(next))).toEqual(['late'])
    },
  )

  it('releases messages from disk by due time', async () => {
    const { broker, channel, publish } = await start({ memoryBytes: 2 ** 16 })
    const delays = Array.from({ length: 100 }, (_, n) => 1 + ((n * 37) % 100))
    for (const delay of delays) publish(`${delay}`.padEnd(8_000), delay)
    broker.pass(100)
    expect((await bodies(channel)).map(Number)).toEqual(delays.toSorted((a, b) => a - b))
  })

  it('discards the waiting messages with their exchange, and needs x-delayed-type', async () => {
    const { broker, channel, publish } = await start()
    publish('a', 10)
    await channel.call('exchange.delete', { exchange: 'x' })
    broker.pass(10)
    expect(await bodies(channel)).toEqual([])
    expect(broker.broker.state.logged.size).toBe(1)
    await expect(
      channel.call('exchange.declare', { exchange: 'x', type: 'x-delayed-message' }),
    ).rejects.toThrow(/406.*x-delayed-type/)
  })

  it('writes and reads log format 2 and snapshot format 4, and reads snapshot format 3', async () => {
    const snapshotOf = ({ broker }) => Buffer.from(new BrokerMachine(broker).snapshot().next(2 ** 20))
    const { broker, publish } = await start()
    publish('a', 10)
    broker.broker.changes.changeAccount({ type: 'put-host', host: 'shop' }, () => undefined)
    broker.run()
    expect(snapshotOf(broker).toString('base64')).toMatchInlineSnapshot(
      `"AQQDAQkCC2RlbGV0ZS11c2VyBWd1ZXN0CQIIcHV0LWhvc3QEc2hvcAkFCHB1dC11c2VyBWd1ZXN0B2luaXRpYWwADWFkbWluaXN0cmF0b3IJBg9wdXQtcGVybWlzc2lvbnMFZ3Vlc3QBLwIuKgIuKgIuKgIBLwF4EXgtZGVsYXllZC1tZXNzYWdlAQAAABoOeC1kZWxheWVkLXR5cGVTAAAABmRpcmVjdAoBLwF4AQMBLwIBcQEAAAAABAEvAXgAAXEBawAAAAAFAQACAAAGAQABAQDKhD0AAUUAAABFAAAAAAAPQkoBeAFrzgIAAAAAACMAPAAAAAAAAAAAAAEgAAAAABEHeC1kZWxheWwAAAAAAAAACs4DAAAAAAABYc4HCw=="`,
    )
    const entries = broker.log.entries.map(({ data }) => Buffer.from(data).toString('base64'))
    expect(entries.join(' ')).toMatchInlineSnapshot(
      `"BgEvAXgReC1kZWxheWVkLW1lc3NhZ2UBAAAAGg54LWRlbGF5ZWQtdHlwZVMAAAAGZGlyZWN0 BAEvAXEBAAAAAA== CAEvAXgAAXEBawAAAAA= AQEBAAAARQAAAAAAAAAAAXgBa84CAAAAAAAjADwAAAAAAAAAAAABIAAAAAARB3gtZGVsYXlsAAAAAAAAAArOAwAAAAAAAWHO DgIIcHV0LWhvc3QEc2hvcA=="`,
    )

    // For this state, format 3 differs only in the version byte.
    const format3 = snapshotOf(broker).fill(3, 1, 2)
    expect(new PageReferences().find(format3)).toEqual([])
    const machine = new BrokerMachine(new MemoryBroker().broker)
    const loader = machine.restore()
    loader.add(new Uint8Array(format3))
    loader.finish()
    expect(machine.digest()).toBe(new BrokerMachine(broker.broker).digest())

    const next = broker.restoreFromSnapshot()
    next.pass(10)
    expect(next.broker.state.hosts.has('shop')).toBe(true)
    expect(await bodies(await channelOf(next))).toEqual(['a'])
  })
})

describe('x-consistent-hash', () => {
  const KEYS = Array.from({ length: 400 }, (_, n) => `order-${n}`)

  async function start(args = {}) {
    const channel = await channelOf(new MemoryBroker())
    await channel.call('exchange.declare', {
      exchange: 'x',
      type: 'x-consistent-hash',
      arguments: table(args),
    })
    const bind = async (queue, routingKey) => {
      await channel.call('queue.declare', { queue })
      await channel.call('queue.bind', { queue, exchange: 'x', routingKey })
    }
    await bind('a', '1')
    await bind('b', '3')
    return { channel, bind }
  }

  it.each([
    [{}, (key) => [key, {}]],
    [{ 'hash-header': 'id' }, (key) => ['same', { headers: table({ id: key }) }]],
    [{ 'hash-property': 'message_id' }, (key) => ['same', { messageId: key }]],
  ])('spreads keys by weight, and moves keys only to a new queue: %j', async (args, messageOf) => {
    const { channel, bind } = await start(args)
    const spread = async () => {
      for (const key of KEYS) channel.publish('x', messageOf(key)[0], key, messageOf(key)[1])
      return [await bodies(channel, 'a'), await bodies(channel, 'b')]
    }
    const before = await spread()
    expect(before.flat().toSorted()).toEqual(KEYS.toSorted())
    expect(Math.abs(before[0].length - 100)).toBeLessThan(30)
    await bind('c', '4')
    const after = await spread()
    for (const queue of [0, 1]) expect(before[queue]).toEqual(expect.arrayContaining(after[queue]))
    expect(Math.abs((await channel.count('c')) - 200)).toBeLessThan(35)
  })

  it('refuses a binding key that is no weight, and an unknown property', async () => {
    await expect((await start()).bind('c', 'orders')).rejects.toThrow(/406.*weight/)
    await expect(start({ 'hash-property': 'type' })).rejects.toThrow(/406.*hash-property/)
  })
})
