import { AsyncLocalStorage } from 'node:async_hooks'
import { afterAll, aroundEach, beforeAll, vi } from 'vitest'
import {
  type ConsumeOptions,
  connect,
  type MqClient,
  type MqClientOptions,
  type Queue,
} from '../../../src/mq/index.ts'
import type { ConfigurableBroker } from '../../server/broker/embedded-broker.ts'

export const QUORUM = { 'x-queue-type': 'quorum' }
export const RESTART_MS_MAX = 180_000

export type ClientScene = ReturnType<typeof clientScene>

/**
 * Runs a broker for the tests of a file, and returns the helpers of the client's contract. Concurrent tests must use the scene's
 * `expect` and `onTestFinished`, because those that Vitest exports do not know which test is calling them.
 */
export function clientScene(startBroker: () => Promise<ConfigurableBroker>) {
  let broker: ConfigurableBroker
  let names = 0

  beforeAll(async () => {
    broker = await startBroker()
  })
  afterAll(() => broker.stop())

  const running = new AsyncLocalStorage()
  aroundEach((runTest, context) => running.run(context, runTest))
  afterAll(() => running.disable())
  const expect = new Proxy((...args) => running.getStore().expect(...args), {
    get: (_, name) => running.getStore().expect[name],
  })
  const onTestFinished = (cleanUp) => running.getStore().onTestFinished(cleanUp)

  const open = (options: MqClientOptions = {}, url = `amqp://127.0.0.1:${broker.port}`): MqClient => {
    const mq = connect(url, { drainTimeoutMs: 5_000, ...options })
    onTestFinished(() => mq.close())
    return mq
  }
  const fresh = (): string => `c${++names}-${Math.random().toString(36).slice(2)}`
  /** Publishes a message with headers that `send` would drop. */
  const publishRaw = async (queue: string, body: string, headers: object): Promise<void> => {
    const confirmed = vi.fn()
    const channel = await open().channel({ confirmed })
    await channel.call('queue.declare', { queue, durable: true })
    await channel.call('confirm.select')
    const properties = { messageId: 'm-1', headers: new Map(Object.entries(headers)) }
    channel.publish({ exchange: '', routingKey: queue }, Buffer.from(JSON.stringify(body)), properties)
    await expect.poll(() => confirmed).toHaveBeenCalled()
  }
  /** Number of ready messages. */
  const count = async (queue: string): Promise<number> => {
    const mq = open()
    const { messageCount } = await (await mq.channel()).call('queue.declare', { queue, passive: true })
    await mq.close()
    return messageCount
  }

  /** Consumes exactly `count` messages. */
  async function take<Body>(queue: Queue<Body>, count: number, options?: ConsumeOptions): Promise<Body[]> {
    const bodies: Body[] = []
    const consumer = await queue.consume((body) => void bodies.push(body), options)
    await expect.poll(() => bodies.length).toBe(count)
    await consumer.close()
    return bodies
  }

  /**
   * Subscribes with a short `expiresMs`. That time also runs between the declaration of the queue and the start of its consumer,
   * so a slow disk can let the queue expire first. The subscription is then made again.
   */
  async function subscribeTemporarily(topic, ...args) {
    let consumer: { close(): Promise<void> } | undefined
    await expect
      .poll(async () => {
        consumer = await topic.subscribe(...args).catch((error) => error)
        return consumer.code
      })
      .not.toBe('MQ_NOT_FOUND')
    if (consumer instanceof Error) throw consumer
    return consumer
  }

  return {
    get broker() {
      return broker
    },
    open,
    fresh,
    publishRaw,
    count,
    take,
    subscribeTemporarily,
    expect,
    onTestFinished,
  }
}
