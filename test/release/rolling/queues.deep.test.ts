import { expect, it } from 'vitest'
import { BOTH_WAYS, connect, server } from './versions.ts'

it.each(BOTH_WAYS)(
  'a %s client exchanges messages with a %s client on the server of that version',
  async (sender, other) => {
    const url = await server(other).ready
    const sending = await connect(sender, 'fenbu/mq', url)
    for (const consumer of [other, sender]) {
      await sending.queue(consumer).send({ sku: '键盘' })
      const queue = (await connect(consumer, 'fenbu/mq', url)).queue(consumer)
      expect(await new Promise((resolve, reject) => queue.consume(resolve).catch(reject))).toEqual({
        sku: '键盘',
      })
    }
  },
)

it.each(BOTH_WAYS)(
  'a temporary subscription keeps its retries from a %s to a %s client',
  async (...versions) => {
    const url = await server('current').ready
    const attempts = []
    const failTwice = (_event, { attempt }) => {
      attempts.push(attempt)
      if (attempt < 3) throw new Error('again')
    }
    const options = { expiresMs: 60_000, retryDelaysMs: [1_000, 1_000] }
    const [before, after] = await Promise.all(
      versions.map(async (version) => (await connect(version, 'fenbu/mq', url)).topic('sold')),
    )

    const first = await before.subscribe('page', failTwice, options)
    await before.publish('x', { expiresMs: 60_000 })
    await expect.poll(() => attempts).toEqual([1])
    await first.close()
    await after.subscribe('page', failTwice, options)
    await expect.poll(() => attempts).toEqual([1, 2, 3])
  },
)

it('released and current consumers share the partitions of an ordered queue', async () => {
  const url = await server('current').ready
  const queues = []
  const owners = new Map()
  for (const [at, version] of ['released', 'current', 'current'].entries()) {
    queues.push((await connect(version, 'fenbu/mq', url)).queue('steps', { ordered: true, partitions: 4 }))
    await queues[at].consume((_, { key }) => void owners.set(key, at))
  }

  const busyConsumers = async () => {
    await Promise.all(Array.from({ length: 32 }, (_, key) => queues[0].send(0, { key: `${key}` })))
    return new Set(owners.values()).size
  }
  await expect.poll(busyConsumers, { interval: 300 }).toBe(3)
})
