import { describe, expect, it } from 'vitest'
import {
  BROKER_DEFAULTS,
  resolveBrokerOptions,
  type UserDefinition,
} from '../../../src/server/broker/core/index.ts'
import { table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

const SHOP: UserDefinition = {
  name: 'shop',
  password: 'secret',
  permissions: { '/': { configure: '^shop', write: '^(shop|amq\\.default$)', read: '^shop' } },
}
const AS_SHOP = { user: 'shop', password: 'secret' }

describe('a user', () => {
  it('without a configuration is guest, from this machine only', async () => {
    const broker = new MemoryBroker()
    await broker.connect()
    const far = broker.link({ address: '10.0.0.9:1', isLoopback: false, certificateName: undefined })
    await expect(broker.connect(far)).rejects.toMatchObject({ replyCode: 403 })
  })

  it('is known by name and password, from anywhere', async () => {
    const broker = new MemoryBroker({ users: [SHOP] })
    const far = broker.link({ address: '10.0.0.9:1', isLoopback: false, certificateName: undefined })
    await broker.connect(far, AS_SHOP)
    await broker.connect(undefined, { ...AS_SHOP, mechanism: 'AMQPLAIN' })
    for (const wrong of [
      { user: 'shop', password: 'secre' },
      { user: 'shop', password: '' },
      { user: 'nobody', password: 'secret' },
    ])
      await expect(broker.connect(undefined, wrong)).rejects.toMatchObject({ replyCode: 403 })
  })

  it('is known by the name in its certificate', async () => {
    const broker = new MemoryBroker({ users: [SHOP] })
    const proven = broker.link({ address: '10.0.0.9:1', isLoopback: false, certificateName: 'shop' })
    await broker.connect(proven, { mechanism: 'EXTERNAL' })
    await expect(broker.connect(undefined, { mechanism: 'EXTERNAL' })).rejects.toMatchObject({
      replyCode: 503,
    })
  })

  it('may do what its permissions say, and nothing else', async () => {
    const broker = new MemoryBroker({ users: [SHOP], virtualHosts: ['/', 'other'] })
    const open = async () => (await broker.connect(undefined, AS_SHOP)).channel()
    const channel = await open()
    await channel.call('queue.declare', { queue: 'shop.orders' })
    channel.publish('', 'shop.orders', 'x')
    expect((await channel.get('shop.orders'))?.body).toBe('x')
    const refused = { replyCode: 403, closes: 'channel' }
    await expect(channel.call('queue.declare', { queue: 'orders' })).rejects.toMatchObject(refused)
    await expect(
      (await open()).call('queue.bind', { queue: 'shop.orders', exchange: 'amq.topic' }),
    ).rejects.toMatchObject(refused)
    const deadLetterArgs = table({ 'x-dead-letter-exchange': 'amq.fanout' })
    await expect(
      (await open()).call('queue.declare', { queue: 'shop.b', arguments: deadLetterArgs }),
    ).rejects.toMatchObject(refused)
    const publishing = await open()
    publishing.publish('amq.topic', '', 'x')
    await expect(publishing.next('basic.ack')).rejects.toMatchObject(refused)
    await expect(broker.connect(undefined, { ...AS_SHOP, virtualHost: 'other' })).rejects.toMatchObject({
      replyCode: 530,
    })
  })

  it('with an invalid definition is rejected at start-up', () => {
    const bad: unknown[] = [
      [],
      {},
      [{}],
      [{ name: 'a' }],
      [{ name: 'a', password: '', permissions: {} }],
      [{ name: 'a', permissions: { '/': { configure: '(', write: '', read: '' } } }],
      [{ name: 'a', permissions: { '/': {} } }],
    ]
    for (const users of bad) {
      const resolve = (): unknown => resolveBrokerOptions({ users: users as UserDefinition[] })
      expect(resolve).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
    }
    expect(resolveBrokerOptions()).toEqual(BROKER_DEFAULTS)
  })
})
