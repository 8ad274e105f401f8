import { expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../../src/testing/index.ts'
import { freePort } from '../free-port.ts'
import { APP, apiAt, channelAt, DEFINITIONS } from '../server/admin/api.ts'

it('starts with users, virtual hosts and definitions on fixed ports, and returns to that state at a reset, with fetch stubbed', async () => {
  const [port, amqpPort, managementPort] = [await freePort(), await freePort(), await freePort()]
  const users = [{ name: 'ci', password: 'secret' }]
  const setup = { users, virtualHosts: ['billing'], definitions: DEFINITIONS }
  const server = await startServer({ only: ['mq'], port, amqpPort, managementPort, ...setup })
  onTestFinished(() => server.close())
  expect(server).toMatchObject({
    port,
    amqpUrl: `amqp://guest:guest@127.0.0.1:${amqpPort}`,
    managementUrl: `http://127.0.0.1:${managementPort}`,
  })
  const api = apiAt(managementPort, 'ci:secret')
  const channel = await channelAt(amqpPort, APP)
  channel.publish('', 'orders', 'left over')
  expect(await channel.count('orders')).toBe(1)
  expect((await api('PUT queues/billing/invoices')).status).toBe(201)
  server.faults.refuseConnections()
  const stub = vi.spyOn(globalThis, 'fetch').mockImplementation(async () => Response.json({}))
  await server.reset().finally(() => stub.mockRestore())
  expect((await api('GET queues')).body).toMatchObject([{ name: 'orders', messages: 0 }])
  expect(await (await channelAt(port, APP)).count('orders')).toBe(0)
})

it('names an invalid entry or option', async () => {
  const definitions = { queues: [{ name: 'q', vhost: 'none' }] }
  await expect(startServer({ only: ['mq'], definitions })).rejects.toThrow('queues[0] "q": vhost')
  await expect(startServer({ definitions: 'missing.json' })).rejects.toThrow('missing.json')
  await expect(startServer({ only: ['kv'], managementPort: 0 })).rejects.toThrow('a list with mq')
  await expect(startServer({ amqpPort: 70_000 })).rejects.toThrow('amqpPort')
})
