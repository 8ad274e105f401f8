import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startServerProcess } from '../coordination/server-process.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import type { TestBroker } from './embedded-broker.ts'

const MESSAGES = 3_000
/** Number of completed sends before the broker is killed. */
const SENT_MIN = 1_000
const RESTART_MS_MAX = 120_000

const BROKERS: Readonly<Record<string, () => Promise<TestBroker>>> = {
  fenbu: () => startServerProcess({ program: join(import.meta.dirname, 'broker-process.mjs') }),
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
