import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import type { TestBroker } from '../server/broker/embedded-broker.ts'
import { startServerProcess } from '../server/coordination/server-process.ts'

const MESSAGES = 3_000
/** Number of completed sends before the broker is killed. */
const SENT_MIN = 1_000
const RESTART_MS_MAX = 120_000

const BROKERS: Readonly<Record<string, () => Promise<TestBroker>>> = {
  fenbu: () =>
    startServerProcess({ program: join(import.meta.dirname, '../server/broker/broker-process.mjs') }),
  RabbitMQ: () => startRealRabbitMq(),
}

/** Checks the row on killed brokers in the table "Message loss" of docs/guide/mq.md. */
it.each([
  ['fenbu', true, 'nothing'],
  ['fenbu', false, 'nothing'],
  ['RabbitMQ', true, 'nothing'],
  ['RabbitMQ', false, 'what was sent before'],
] as const)(
  '%s that is killed with -9 loses, with reliable: %s, %s',
  async (name, reliable, loses) => {
    const broker = await BROKERS[name]!()
    onTestFinished(() => broker.stop())
    const mq = connect(`amqp://127.0.0.1:${broker.port}`, { sendTimeoutMs: RESTART_MS_MAX })
    onTestFinished(() => mq.close())
    const queue = mq.queue<number>('orders', { reliable })
    let sent = 0
    const sending = Array.from({ length: MESSAGES }, async (_, number) => {
      await queue.send(number)
      sent++
    })
    while (sent < SENT_MIN) await new Promise((resolve) => setImmediate(resolve))
    const sentBefore = sent
    await broker.kill()
    await broker.start()
    await Promise.all(sending)
    const seen = new Set<number>()
    await queue.consume((number) => void seen.add(number), { prefetch: 1_000 })
    const channel = await mq.channel()
    const left = async (): Promise<number> =>
      (await channel.call('queue.declare', { queue: 'orders', passive: true })).messageCount
    await expect.poll(left).toBe(0)
    await queue.send(MESSAGES)
    await expect.poll(() => seen.has(MESSAGES)).toBe(true)
    const lost = MESSAGES + 1 - seen.size
    console.log(
      `${name}, reliable: ${reliable}: ${lost} lost of ${sentBefore} that were sent when it was killed`,
    )
    if (loses === 'nothing') expect(lost).toBe(0)
    else expect(lost).toBeGreaterThanOrEqual(sentBefore)
  },
  RESTART_MS_MAX * 2,
)

/** Checks the warning on classic queues under "Length limits and expiry" in docs/reference/mq.md. */
it.each([
  ['fenbu', [1, 2, 3, 4]],
  ['RabbitMQ', [3, 4]],
])('a restart of %s leaves %j in a full queue with unacknowledged messages', async (name, left) => {
  const broker = await BROKERS[name]!()
  onTestFinished(() => broker.stop())
  const mq = connect(`amqp://127.0.0.1:${broker.port}`, { sendTimeoutMs: RESTART_MS_MAX })
  onTestFinished(() => mq.close())
  const queues = [false, true].map((replicated) =>
    mq.queue(`full-${replicated}`, { maxLength: 2, replicated }),
  )
  const before = await mq.channel()
  for (const queue of queues)
    for (const number of [1, 2, 3, 4]) {
      await queue.send(number)
      if (number <= 2) await before.get(queue.name)
    }
  await broker.syncDefinitions?.()
  await broker.kill()
  await broker.start()
  const seen = [[], []]
  for (const [at, queue] of queues.entries()) await queue.consume((number) => void seen[at].push(number))
  await expect.poll(() => seen.map((numbers) => numbers.toSorted())).toEqual([left, [1, 2, 3, 4]])
})
