import { EventEmitter } from 'node:events'
import { expect, it, vi } from 'vitest'
import { openRedis } from '../../../src/platform/engines/redis/index.ts'

it('gives the failover detector of ioredis 5 only the announcements of its own primary', async () => {
  const disconnect = vi.fn()
  // In ioredis 5 the detector has no `masterName`, and disconnects for every message.
  const sentinel = new EventEmitter().on('message', disconnect)
  const options = { sentinels: [], name: 'shop' }
  const duplicate = Object.assign(new EventEmitter(), {
    options,
    connector: { failoverDetector: { sentinels: [{ client: sentinel }] } },
    ping: async () => duplicate.emit('connect'),
    disconnect() {},
  })
  await using engine = await openRedis(
    Object.assign(new EventEmitter(), { options, duplicate: () => duplicate }),
  )
  await engine.ready()
  const announce = (name) =>
    sentinel.emit('message', '+switch-master', `${name} 127.0.0.1 6379 127.0.0.1 6380`)
  for (const name of ['other', 'shop-2', 'shop 2']) announce(name)
  expect(disconnect).not.toHaveBeenCalled()
  announce('shop')
  expect(disconnect).toHaveBeenCalledOnce()
})
