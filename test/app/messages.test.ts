import { describe, expect, it, onTestFinished } from 'vitest'
import { type App, type ConnectOptions, type ConnectTargets, connect } from '../../src/index.ts'
import type { Lease } from '../../src/lock/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { refusedAddress } from '../free-port.ts'

describe('the messages of an application', () => {
  it('go through the server behind its one URL', async () => {
    const app = await open('embedded:', { name: 'shop', provide: { http: {} } })
    expect(app.status).toMatchObject({ mq: { state: 'idle' }, notes: [] })
    const deliveries = app.queue<{ orderId: string }>('deliveries')
    const created = app.topic<{ orderId: string }>('order.created')
    const seen: unknown[] = []
    await deliveries.consume(
      ({ orderId }, { application }) => void seen.push(['deliver', orderId, application]),
    )
    await created.subscribe('mailer', ({ orderId }) => void seen.push(['mail', orderId]))
    await created.publish({ orderId: 'order-1' })
    await expect.poll(() => seen).toEqual([['mail', 'order-1']])
    await deliveries.send({ orderId: 'order-1' })
    await expect.poll(() => seen.at(-1)).toEqual(['deliver', 'order-1', 'shop'])
    expect(app.status.mq).toMatchObject({
      broker: expect.stringContaining('fenbu'),
      state: 'connected',
      sending: { messages: 0, confirmed: 2 },
      consumers: [{ queue: 'deliveries' }, { queue: 'order.created:mailer' }],
    })
    await app.provide('s', { a: () => 1 })
    const endpoint = await fetch(`http://${app.status.provider!.http}/metrics`)
    for (const text of [app.metrics(), await endpoint.text()])
      expect(text).toContain('fenbu_mq_sent_messages_total{outcome="confirmed"} 2\n')
    expect(app.metrics()).toContain(
      'fenbu_mq_handled_messages_total{queue="deliveries",outcome="handled"} 1\n',
    )
  })

  it('may have a broker of their own, and need no other engine', async () => {
    const server = await startServer({ only: ['mq'] })
    onTestFinished(() => server.close())
    for (const to of [server.amqpUrl, { mq: server.amqpUrl }]) {
      const app = await open(to)
      const url = server.amqpUrl.replace('guest:guest@', '')
      expect(app.status).toMatchObject({ mq: { state: 'connected', url }, notes: [] })
      await app.queue('deliveries').send('x')
      const { messageCount } = await (await app.mq.channel()).call('queue.purge', { queue: 'deliveries' })
      expect(messageCount).toBe(1)
    }
  })

  it('say in the status that the broker is away', async () => {
    const server = await startServer({ only: ['mq'] })
    onTestFinished(() => server.close())
    const app = await open({ mq: server.amqpUrl })
    await app.queue('deliveries').consume(() => {})
    server.faults.refuseConnections()
    await server.faults.dropConnections()
    await expect
      .poll(() => app.status.notes)
      .toEqual([
        expect.stringMatching(/^mq: amqp:.*: /),
        expect.stringMatching(/^mq: consumer of queue "deliveries": /),
      ])
    server.faults.acceptConnections()
    await expect.poll(() => app.status.notes).toEqual([])
  })

  it('fail with the remedy if no broker is configured', async () => {
    const app = await open('static:')
    const missing = expect.objectContaining({
      code: 'APP_NOT_CONNECTED',
      message: expect.stringContaining('mq: URL'),
    })
    expect(() => app.queue('deliveries')).toThrow(missing)
    expect(() => app.topic('order.created')).toThrow(missing)
    expect(app.status.mq).toBe(undefined)
    const mq = `amqp://${await refusedAddress()}`
    await expect(connect({ mq }, { timeoutMs: 100 })).rejects.toMatchObject({
      code: 'APP_ENGINE_UNREACHABLE',
      message: expect.stringContaining(`connect: mq ${mq} `),
    })
  })
})

async function open(to: string | ConnectTargets, options?: ConnectOptions): Promise<App<Lease>> {
  const app = await connect(to, options)
  onTestFinished(() => app.close())
  return app
}
