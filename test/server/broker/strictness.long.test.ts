import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { attempt, describeRefusals, REFUSALS } from './behaviour/refusals.ts'
import { Scene } from './behaviour/scene.ts'
import { Client, table } from './client.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'
import { MemoryBroker } from './memory-broker.ts'

describe('strict mode', () => {
  const scene = new Scene()
  beforeAll(async () => {
    scene.broker = await startEmbeddedBroker({ mq: { strict: true } })
  })
  afterAll(() => scene.broker.stop())

  describeRefusals('fenbu', scene)

  it('refuses client properties larger than 8 KiB', async () => {
    const options = { clientProperties: { padding: 'x'.repeat(8192) } }
    await new MemoryBroker().connect(undefined, options)
    const broker = new MemoryBroker({ strict: true })
    const link = broker.link()
    const connected = broker.connect(link, options).then(() => 'connected')
    expect(await Promise.race([connected, link.gone.then(() => 'closed')])).toBe('closed')
  })

  it('opens stored queues that it would not create, under their stored names', async () => {
    const before = new MemoryBroker()
    const declaring = await (await before.connect()).channel()
    const args = table({ 'x-queue-type': 'quorum', 'x-max-priority': 5 })
    const declaration = { queue: 'a\nb', durable: true, arguments: args }
    await declaring.call('queue.declare', declaration)
    declaring.publish('', 'a\nb', 'kept')
    const channel = await (await before.restart({ strict: true }).connect()).channel()
    expect(await channel.call('queue.declare', declaration)).toMatchObject({ queue: 'a\nb', messageCount: 1 })
  })
})

describe('the default mode', () => {
  async function start() {
    const warnings: string[] = []
    const scene = new Scene()
    scene.broker = await startEmbeddedBroker({ onWarning: (message) => warnings.push(message) })
    onTestFinished(() => scene.broker.stop())
    return { scene, warnings }
  }

  it.each(Object.entries(REFUSALS))('accepts %s with one warning', async (_what, refusal) => {
    const { scene, warnings } = await start()
    await attempt(scene, refusal)
    await attempt(scene, refusal)
    expect(warnings).toEqual([expect.stringContaining('--amqp-strict')])
  })

  it('keeps line breaks in names, and escapes control characters in the warning', async () => {
    const { scene, warnings } = await start()
    const channel = await scene.open()
    const queue = 'a\n\x1b[2J'
    await channel.call('queue.declare', { queue })
    channel.publish('', queue, 'x')
    expect(await channel.get(queue)).toMatchObject({ body: 'x' })
    expect(warnings).toEqual([expect.stringContaining("'a\\x0a\\x1b[2J'")])
  })

  it('treats an ANONYMOUS login as guest, and refuses it without that user', async () => {
    const options = { mechanism: 'ANONYMOUS' } as const
    await (await Client.open((await start()).scene.broker.port, options)).close()
    const broker = new MemoryBroker({ users: [{ name: 'guest', password: 'secret', permissions: {} }] })
    await expect(broker.connect(undefined, options)).rejects.toMatchObject({ replyCode: 403 })
  })
})
