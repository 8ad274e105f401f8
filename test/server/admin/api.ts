import { onTestFinished } from 'vitest'
import { startServer } from '../../../src/server/index.ts'
import { Client } from '../broker/client.ts'

export const ALL = { configure: '.*', write: '.*', read: '.*' }

/** Returns a function that sends a request such as `GET queues` to a management port. */
export function apiAt(port, login = 'guest:guest') {
  return async (request, body?, headers = {}) => {
    const [method, path] = request.split(' ')
    const response = await fetch(`http://127.0.0.1:${port}/api/${path}`, {
      method,
      headers: { authorization: `Basic ${btoa(login)}`, connection: 'close', ...headers },
      ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    })
    const text = await response.text()
    return { status: response.status, body: text && JSON.parse(text) }
  }
}

export async function startManaged(options = {}) {
  const storage = 'data' in options ? {} : { temporary: true }
  const server = await startServer({ ...storage, port: 0, only: ['mq'], managementPort: 0, ...options })
  onTestFinished(() => server.close())
  return { server, api: apiAt(server.managementPort) }
}

export async function channelAt(port, options?) {
  const client = await Client.open(port, options)
  onTestFinished(() => client.close())
  return await client.channel()
}

export const DEFINITIONS = {
  vhosts: [{ name: 'shop' }],
  // The hash of `test12` from RabbitMQ's documentation of passwords.
  users: [
    { name: 'app', password_hash: 'kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR', tags: 'management' },
  ],
  permissions: [{ user: 'app', vhost: 'shop', ...ALL }],
  exchanges: [
    { name: 'later', vhost: 'shop', type: 'x-delayed-message', arguments: { 'x-delayed-type': 'topic' } },
  ],
  queues: [{ name: 'orders', vhost: 'shop', durable: true, arguments: { 'x-queue-type': 'quorum' } }],
  bindings: [
    { source: 'later', vhost: 'shop', destination: 'orders', destination_type: 'queue', routing_key: '#' },
  ],
}
export const APP = { user: 'app', password: 'test12', virtualHost: 'shop' }
