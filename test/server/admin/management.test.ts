import { describe, expect, it, onTestFinished } from 'vitest'
import { type FenbuServer, startServer } from '../../../src/server/index.ts'
import { Client, table } from '../broker/client.ts'

const ALL = { configure: '.*', write: '.*', read: '.*' }
const USERS = [
  { name: 'ops', password: 'secret', permissions: { '/': ALL, shop: ALL } },
  { name: 'shop', password: 'secret', permissions: { shop: ALL } },
]

async function start(): Promise<{ server: FenbuServer; client: Client }> {
  const mq = { users: USERS, virtualHosts: ['/', 'shop'] }
  const server = await startServer({ temporary: true, port: 0, only: ['mq'], managementPort: 0, mq })
  onTestFinished(() => server.close())
  const client = await Client.open(server.port, { user: 'ops', password: 'secret' })
  onTestFinished(() => client.close())
  const channel = await client.channel()
  await channel.call('queue.declare', { queue: 'orders', arguments: table({ 'x-max-length': 9 }) })
  await channel.call('queue.bind', { queue: 'orders', exchange: 'amq.topic', routingKey: 'order.*' })
  for (const body of ['one', 'two', 'three']) channel.publish('', 'orders', body)
  await channel.get('orders', false)
  return { server, client }
}

async function ask(
  { managementPort }: FenbuServer,
  path: string,
  { user = 'ops', password = 'secret', ...init }: RequestInit & { user?: string; password?: string } = {},
): Promise<{ status: number; body: unknown }> {
  const authorization = `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
  const response = await fetch(`http://127.0.0.1:${managementPort}${path}`, {
    ...init,
    headers: { authorization },
  })
  return { status: response.status, body: await response.json() }
}

describe('the management API', () => {
  it('lists queues, bindings and connections with the names that RabbitMQ gives them', async () => {
    const { server } = await start()
    expect(await ask(server, '/api/queues')).toMatchObject({
      status: 200,
      body: [
        {
          name: 'orders',
          vhost: '/',
          durable: false,
          auto_delete: false,
          type: 'classic',
          arguments: { 'x-max-length': 9 },
          messages: 3,
          messages_ready: 2,
          messages_unacknowledged: 1,
          consumers: 0,
        },
      ],
    })
    const { body } = await ask(server, '/api/bindings/%2F')
    expect(body).toMatchObject([
      { source: '', destination: 'orders', routing_key: 'orders' },
      { source: 'amq.topic', destination: 'orders', destination_type: 'queue', routing_key: 'order.*' },
    ])
    expect((await ask(server, '/api/connections')).body).toMatchObject([
      { user: 'ops', vhost: '/', state: 'running', channels: 1, protocol: 'AMQP 0-9-1' },
    ])
    expect((await ask(server, '/api/overview')).body).toMatchObject({ product_name: 'fenbu' })
  })

  it('shows a user only the virtual hosts that the user may access', async () => {
    const { server } = await start()
    for (const path of ['/api/queues', '/api/bindings', '/api/connections'])
      expect(await ask(server, path, { user: 'shop' })).toEqual({ status: 200, body: [] })
    expect((await ask(server, '/api/queues/%2F', { user: 'shop' })).status).toBe(404)
    expect((await ask(server, '/api/queues', { password: 'wrong' })).status).toBe(401)
  })

  it('keeps users and definitions from a configured user without the administrator tag', async () => {
    const { server } = await start()
    for (const path of ['/api/users', '/api/definitions', '/api/permissions', '/api/nodes'])
      expect((await ask(server, path)).status).toBe(401)
    expect((await ask(server, '/api/vhosts/new', { method: 'PUT' })).status).toBe(401)
    expect((await ask(server, '/api/queues/%2F/orders', { method: 'DELETE', user: 'shop' })).status).toBe(404)
    expect((await ask(server, '/api/overview', { method: 'DELETE' })).status).toBe(405)
  })
})
