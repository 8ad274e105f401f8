import { setTimeout } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { DataClient } from '../../src/kv/client/data-client.ts'
import { connect as connectMq } from '../../src/mq/index.ts'
import { CloseDeadline } from '../../src/platform/base/index.ts'
import { startServer } from '../../src/testing/index.ts'

/** Ends each wait for a cleanup at once, as if the engine had been silent for too long. */
function expireDeadlines() {
  const wait = vi.spyOn(CloseDeadline.prototype, 'wait').mockResolvedValue()
  onTestFinished(() => wait.mockRestore())
}

it('a raw channel waits for its messages and its pending methods beyond the deadline', async () => {
  await using server = await startServer({ only: ['mq'] })
  await using mq = connectMq(server.amqpUrl)
  expireDeadlines()

  for (const use of [
    (channel) => channel.call('queue.declare', { queue: 'orders' }),
    (channel) => channel.publish({ exchange: '', routingKey: 'orders' }, new Uint8Array(1)),
  ]) {
    const closed = vi.fn()
    const channel = await mq.channel({ closed })
    use(channel)
    await channel.close()
    expect(closed).toHaveBeenCalled()
  }
})

it('strict ids wait for a take beyond the deadline', async () => {
  await using server = await startServer()
  await using app = await connect(server.url)
  expireDeadlines()

  const [ids, taken] = [app.idSources.strict('orders'), vi.fn()]
  const taking = ids.take().then(taken)
  await ids.close()
  await app.idSources.close()
  await taking
  expect(taken).toHaveBeenCalled()
})

it('an application keeps its locks until a slow write of a session has ended', async () => {
  await using server = await startServer()
  const app = await connect(server.url)
  const [sessions, lease] = [await app.sessions({ namespace: 'shop' }), await app.lock('cart')]

  const { call } = DataClient.prototype
  const held = []
  const slowed = vi.spyOn(DataClient.prototype, 'call').mockImplementationOnce(async function (...args) {
    // Longer than the time for which the clients close in turn.
    await setTimeout(700)
    held.push(lease.isHeld())
    return call.apply(this, args)
  })
  onTestFinished(() => slowed.mockRestore())

  await Promise.all([sessions.create({}), app.close()])
  expect(held).toEqual([true])
})
