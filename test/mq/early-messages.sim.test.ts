import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { VirtualBroker } from './virtual-broker.ts'

async function started() {
  const broker = new VirtualBroker('early')
  await broker.start()
  const mq = broker.client()
  const channel = await broker.until(mq.channel())
  const pass = (ms: number) => broker.until(broker.pause(ms))
  /** Moves a waiting message to its queue at once, as a `message-ttl` policy of RabbitMQ does. */
  const release = async (from: string, routingKey: string) => {
    const { body, properties, method } = (await broker.until(channel.get(from)))!
    channel.publish({ exchange: '', routingKey }, body, properties)
    channel.send('basic.ack', { deliveryTag: method.fields.deliveryTag })
  }
  return { broker, mq, channel, pass, release, now: () => broker.server.time.clock.wallMs() }
}

describe('a message that arrives early', () => {
  it.each([1_000, 4_000])('runs once, when its delay of %i ms has passed', async (delayMs) => {
    const { broker, mq, pass, release, now } = await started()
    const [queue, seen] = [mq.queue('q'), [] as { body: unknown; attempt: number; atMs: number }[]]
    await broker.until(queue.consume((body, { attempt }) => void seen.push({ body, attempt, atMs: now() })))
    const dueMs = Math.floor(now()) + delayMs
    await broker.until(queue.send('later', { delayMs }))
    await release(`q.delay.${delayMs / 1_000}s`, 'q')
    await broker.until(queue.send('now'))
    await pass(delayMs + 3_000)
    // Only a short wait occupies the consumer.
    expect(seen.map(({ body }) => body)).toEqual(delayMs > 1_000 ? ['now', 'later'] : ['later', 'now'])
    const later = seen.find(({ body }) => body === 'later')!
    expect(later.attempt).toBe(1)
    expect(later.atMs - dueMs).toSatisfy((lateMs: number) => lateMs >= 0 && lateMs < 1_000)
    await broker.until(mq.close())
  })

  it('is not retried before its retry delay has passed', async () => {
    const { broker, mq, pass, release, now } = await started()
    const times: number[] = []
    const handle = () => {
      if (times.push(now()) === 1) throw new Error('once')
    }
    await broker.until(mq.queue('q').consume(handle, { retryDelaysMs: [5_000] }))
    await broker.until(mq.queue('q').send(1))
    await pass(500)
    await release('q.retry.5000', 'q')
    await pass(7_000)
    expect(times).toHaveLength(2)
    expect(times[1]! - times[0]!).toBeGreaterThanOrEqual(4_999)
    await broker.until(mq.close())
  })

  it('returns to the first partition of an ordered subscription', async () => {
    const { broker, mq, pass, release } = await started()
    const seen: unknown[] = []
    await broker.until(mq.topic('t', { ordered: true }).subscribe('s', (body) => void seen.push(body)))
    await broker.until(mq.topic('t').publish(1, { delayMs: 4_000 }))
    await release('t@amq.topic.delay.4s', 't:s.part.0')
    await pass(3_000)
    expect(seen).toEqual([])
    await pass(2_000)
    expect(seen).toEqual([1])
    await broker.until(mq.close())
  })

  it('is dead-lettered without running if the broker refuses to keep it waiting', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    const { broker, mq, channel, pass, release } = await started()
    await broker.until(channel.call('queue.declare', { queue: 'q.retry.2000', durable: true }))
    const seen: unknown[] = []
    const record = (what: unknown) => void seen.push(what)
    await broker.until(mq.queue('q').consume(record, { onDead: record }))
    await broker.until(mq.queue('q').send(1, { delayMs: 4_000 }))
    await pass(100)
    await release('q.delay.4s', 'q')
    await pass(5_000)
    expect(seen).toMatchObject([{ code: 'MQ_MESSAGE_REFUSED', message: expect.stringContaining('ms early') }])
    await broker.until(mq.close())
  })
})

it("a delayed message for an ordered queue's plain name is moved to a partition", async () => {
  const { broker, mq, pass } = await started()
  const seen: unknown[] = []
  await broker.until(mq.queue('q', { ordered: true }).consume((body) => void seen.push(body)))
  await broker.until(mq.queue('q', { declare: false }).send(1, { delayMs: 1_000 }))
  await pass(2_000)
  expect(seen).toEqual([1])
  await broker.until(mq.close())
})
