import { describe, expect, it } from 'vitest'
import { table } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

/** A channel that holds one unacknowledged message of a new durable queue for each timeout. */
async function holding(broker, ...timeouts) {
  const channel = await (await broker.connect()).channel()
  for (const [at, timeout] of timeouts.entries()) {
    const args = table(timeout === undefined ? {} : { 'x-consumer-timeout': timeout })
    await channel.call('queue.declare', { queue: `q${at}`, durable: true, arguments: args })
    await channel.call('basic.consume', { queue: `q${at}` })
    channel.publish('', `q${at}`, 'x')
    await channel.message()
  }
  return channel
}

async function expectTimeoutAfter(broker, channel, ms, text) {
  broker.pass(ms - 1)
  await channel.call('basic.qos')
  broker.pass(1)
  await expect(channel.next('basic.ack')).rejects.toMatchObject({
    replyCode: 406,
    message: expect.stringContaining(text),
  })
}

describe('x-consumer-timeout', () => {
  it.each([
    [1_000, 200],
    [1_000, 86_400_000],
    [0, 200],
  ])("replaces the broker's timeout of %i ms with %i ms", async (consumerTimeoutMs, own) => {
    const broker = new MemoryBroker({ consumerTimeoutMs })
    await expectTimeoutAfter(
      broker,
      await holding(broker, own),
      own,
      `${own} ms (x-consumer-timeout) in queue 'q0'`,
    )
  })

  it('applies to each delivery of a channel by its own queue', async () => {
    const broker = new MemoryBroker({ consumerTimeoutMs: 1_000 })
    const channel = await holding(broker, 0, 60_000, undefined)
    channel.send('basic.ack', { deliveryTag: 3 })
    broker.pass(5_000)
    channel.publish('', 'q2', 'y')
    await channel.message()
    await expectTimeoutAfter(broker, channel, 1_000, "queue 'q2'")
  })

  it('also limits a delivery that was made while the timer of an earlier one ran', async () => {
    const broker = new MemoryBroker()
    const channel = await holding(broker, 200)
    channel.publish('', 'q0', 'y')
    await channel.message()
    channel.send('basic.ack', { deliveryTag: 1 })
    await expectTimeoutAfter(broker, channel, 400, "queue 'q0'")
  })

  it.each(['1h', -1, 0.5])('is ignored if it is %j', async (invalid) => {
    const broker = new MemoryBroker({ consumerTimeoutMs: 1_000 })
    await expectTimeoutAfter(broker, await holding(broker, invalid), 1_000, 'consumerTimeoutMs')
  })

  it('survives a restart and a redeclaration without it, and limits basic.get', async () => {
    const before = new MemoryBroker()
    await holding(before, 200)
    const broker = before.restart()
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q0', durable: true })
    await channel.get('q0', false)
    await expectTimeoutAfter(broker, channel, 200, 'x-consumer-timeout')
  })
})
