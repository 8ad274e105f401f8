import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { ALL, apiAt, DEFINITIONS, startManaged } from './api.ts'

const queue = (name, args = {}, more = {}) => ({ name, vhost: '/', arguments: args, ...more })
const binding = (source, destination) => ({ source, destination, vhost: '/', destination_type: 'queue' })

it('skips what only RabbitMQ can hold, with the entries that depend on it, and imports the rest', async () => {
  const { api } = await startManaged()
  const { body } = await api('POST definitions', {
    vhosts: [null],
    users: [{ name: 'odd', password: 'secret', tags: [1] }],
    permissions: [{ user: 'odd', vhost: '/', ...ALL }],
    exchanges: [{ name: 'random', vhost: '/', type: 'x-local-random' }],
    queues: [
      queue('events', { 'x-queue-type': 'stream' }),
      queue('amq.gen-1'),
      queue('transient', { 'x-queue-type': 'quorum' }, { durable: false }),
      queue('orders', { 'x-queue-type': 'undefined', 'x-max-length': 2 ** 62 }, { type: null }),
      queue('jobs', {}, { type: 'rabbit_quorum_queue' }),
    ],
    bindings: [
      binding('', 'orders'),
      binding('random', 'orders'),
      binding('amq.topic', 'events'),
      binding('amq.rabbitmq.trace', 'orders'),
      binding('amq.fanout', 'orders'),
    ],
  })
  expect(body.warnings.map((warning) => warning.split(' was ignored: ')[0])).toEqual([
    'vhosts[0]',
    'users[0] "odd"',
    'permissions[0] "odd"',
    'exchanges[0] "random"',
    'queues[0] "events"',
    'queues[1] "amq.gen-1"',
    'queues[2] "transient"',
    'bindings[0] "orders"',
    'bindings[1] "orders"',
    'bindings[2] "events"',
    'bindings[3] "orders"',
  ])
  const { queues, bindings } = (await api('GET definitions')).body
  expect(Object.fromEntries(queues.map((one) => [one.name, one.arguments]))).toMatchObject({
    jobs: { 'x-queue-type': 'quorum' },
    orders: { 'x-max-length': Number.MAX_SAFE_INTEGER },
  })
  expect(queues).toHaveLength(2)
  expect(bindings).toMatchObject([{ source: 'amq.fanout' }])
})

it('replaces a permission that it cannot understand with one that grants nothing', async () => {
  const { server, api } = await startManaged()
  const app = apiAt(server.managementPort, 'app:test12')
  const importing = (configure) =>
    api('POST definitions', {
      ...DEFINITIONS,
      permissions: [{ user: 'app', vhost: 'shop', ...ALL, configure }],
    })

  expect((await importing('^my\\-')).status).toBe(204)
  expect((await app('PUT queues/shop/my-1', {})).status).toBe(201)
  expect((await app('PUT queues/shop/other', {})).status).toBe(401)

  expect((await importing('^(x)?\\1')).body.warnings).toEqual([
    expect.stringContaining('permissions[0] "app" grants no configure permission'),
  ])
  expect((await app('PUT queues/shop/my-2', {})).status).toBe(401)
})

it('reads the MD5 hashes of an old export, and lets no password in for a hash that it cannot use', async () => {
  const { server, api } = await startManaged()
  const whoami = async () => (await apiAt(server.managementPort, 'app:secret')('GET whoami')).status
  const hash = Buffer.concat([Buffer.from('salt'), createHash('md5').update('saltsecret').digest()])
  const user = { name: 'app', tags: 'management', password_hash: hash.toString('base64') }

  await api('POST definitions', { rabbit_version: '3.5.7', users: [user] })
  expect(await whoami()).toBe(200)

  const { body } = await api('POST definitions', { users: [{ ...user, hashing_algorithm: 'bcrypt' }] })
  expect(body.warnings).toEqual([expect.stringContaining('users[0] "app" cannot log in')])
  expect(await whoami()).toBe(401)
})

it('imports the same definitions again when they nearly fill a virtual host', async () => {
  const { api } = await startManaged({ mq: { maxObjects: 40 } })
  const queues = Array.from({ length: 15 }, (_, n) => queue(`q${n}`))
  const definitions = { queues, bindings: queues.map(({ name }) => binding('amq.fanout', name)) }
  expect((await api('POST definitions', definitions)).status).toBe(204)
  expect((await api('POST definitions', definitions)).status).toBe(204)
})
