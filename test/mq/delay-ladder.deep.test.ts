import { expect, it, onTestFinished, vi } from 'vitest'
import { connect, type FieldTable } from '../../src/mq/index.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'

const SECONDS = [1, 2, 1_800, 2 ** 24 - 1, 2 ** 24, 366 * 24 * 3_600]

it('on RabbitMQ 4, the TTLs of the queues that a message passes add up to its delay', {
  timeout: 300_000,
}, async () => {
  const broker = await startRealRabbitMq(true, 'conda')
  const mq = connect(`amqp://127.0.0.1:${broker.port}`, { sendTimeoutMs: 120_000 })
  onTestFinished(() => mq.close().then(broker.stop))
  // The lower of a policy's and a queue's TTL applies, so a year passes in moments.
  const policy = await fetch(`http://127.0.0.1:${broker.managementPort}/api/policies/%2F/quick`, {
    method: 'PUT',
    headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
    body: JSON.stringify({ pattern: '\\.delay\\.', definition: { 'message-ttl': 10 } }),
  })
  expect(policy.status).toBe(201)
  const topic = mq.topic<number>('order.overdue')
  const seen: [number, number, string][] = []
  const consumer = await topic.subscribe('s', (seconds, { headers, routingKey }) => {
    const queues = (headers['x-death'] as FieldTable[]).map((death) => String(death.get('queue')))
    const waited = queues.reduce((sum, queue) => sum + Number(/(\d+)s$/.exec(queue)![1]), 0)
    seen.push([seconds, waited, routingKey])
  })
  await consumer.pause()
  for (const seconds of SECONDS) await topic.publish(seconds, { delayMs: seconds * 1_000 })
  // The consumer runs no message before it is due by its own clock.
  vi.setSystemTime(Date.now() + (Math.max(...SECONDS) + 1) * 1_000)
  onTestFinished(() => void vi.useRealTimers())
  await consumer.resume()
  await expect
    .poll(() => seen.toSorted(([a], [b]) => a - b), { timeout: 120_000 })
    .toEqual(SECONDS.map((seconds) => [seconds, seconds, topic.name]))
})
