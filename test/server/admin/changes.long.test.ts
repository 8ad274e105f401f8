import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { firstSeed } from '../../effort.ts'
import { ALL, APP, apiAt, channelAt, DEFINITIONS, startManaged } from './api.ts'

const statusesOf = async (api, requests) => {
  const statuses = []
  for (const [request, body] of requests) statuses.push((await api(request, body)).status)
  return statuses
}

it('declares, binds, publishes, gets, purges and deletes', async () => {
  const { api } = await startManaged()
  expect(
    await statusesOf(api, [
      ['PUT exchanges/%2F/events', { type: 'topic' }],
      ['PUT queues/%2F/orders', {}],
      ['PUT queues/%2F/orders/', { durable: 'true' }],
      ['PUT queues/%2F/orders', { durable: false }],
      ['POST bindings/%2F/e/events/q/orders', { routing_key: 'order.#', arguments: { a: 1 } }],
      ['POST bindings/%2F/e/amq.direct/e/events', {}],
      ['POST bindings/%2F/e/events/q/missing', {}],
    ]),
  ).toEqual([201, 201, 204, 400, 201, 201, 404])
  const properties = { delivery_mode: 2, headers: { tries: [1] } }
  const publish = (routing_key, payload) =>
    api('POST exchanges/%2F/events/publish', { routing_key, payload, properties })
  const take = async (ackmode) => (await api('POST queues/%2F/orders/get', { ackmode, count: 2 })).body
  const long = 'é'.repeat(200_000)
  for (const payload of [long, '', 'third'])
    expect((await publish('order.new', payload)).body).toEqual({ routed: true })
  expect((await publish('other', 'lost')).body).toEqual({ routed: false })
  expect(await take('ack_requeue_true')).toMatchObject([
    { payload: long, properties, message_count: 2 },
    { payload: '' },
  ])
  expect(await take('ack_requeue_false')).toMatchObject([{ redelivered: true }, { redelivered: true }])
  expect((await api('GET queues/%2F/orders')).body).toMatchObject({ messages: 1 })
  const [{ properties_key }] = (await api('GET bindings/%2F/e/events/q/orders')).body
  expect(
    await statusesOf(api, [
      ['DELETE queues/%2F/orders?if-empty=true'],
      ['DELETE queues/%2F/orders/contents'],
      [`DELETE bindings/%2F/e/events/q/orders/${properties_key}`],
      ['DELETE bindings/%2F/e/amq.direct/e/events/~'],
      ['DELETE exchanges/%2F/events?if-unused=true'],
      ['DELETE queues/%2F/orders?if-empty=true'],
      ['DELETE queues/%2F/orders'],
      ['GET aliveness-test/%2F'],
      ['GET health/checks/alarms'],
    ]),
  ).toEqual([400, 204, 204, 204, 204, 204, 404, 200, 200])
  expect((await api('GET queues')).body).toEqual([])
})

it('pages, filters and sorts a list', async () => {
  const { api } = await startManaged()
  await api('POST definitions/%2F', { queues: Array.from({ length: 1_200 }, (_, n) => ({ name: `q${n}` })) })
  expect((await api('GET queues')).body).toHaveLength(1_200)
  expect(
    (await api('GET queues?page=2&page_size=3&name=^q.$&use_regex=true&sort_reverse=true&columns=name')).body,
  ).toEqual({
    items: [{ name: 'q6' }, { name: 'q5' }, { name: 'q4' }],
    ...{ filtered_count: 10, item_count: 3, page: 2, page_count: 4, page_size: 3, total_count: 1_200 },
  })
  const bad = ['page=13', 'page=0', 'page=1&page_size=501', 'name=(&use_regex=true']
  expect(
    await statusesOf(
      api,
      bad.map((query) => [`GET queues?${query}`]),
    ),
  ).toEqual([400, 400, 400, 400])
})

it('keeps users, permissions and virtual hosts across a restart, and stores and returns no password', async () => {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-management-'))
  onTestFinished(() => rm(data, { recursive: true }))
  const first = await startManaged({ data })
  expect(
    await statusesOf(first.api, [
      ['PUT vhosts/shop'],
      ['PUT vhosts/gone'],
      ['PUT queues/gone/q', {}],
      ['DELETE vhosts/gone'],
      ['PUT users/app', { password: 'correct horse', tags: 'administrator' }],
      ['PUT permissions/shop/app', ALL],
      ['DELETE users/guest'],
      ['GET whoami'],
    ]),
  ).toEqual([201, 201, 201, 204, 201, 201, 204, 401])
  await first.server.close()
  for (const file of await readdir(data, { recursive: true, withFileTypes: true }))
    if (file.isFile())
      expect((await readFile(join(file.parentPath, file.name))).includes('correct horse')).toBe(false)
  const { server, api: guest } = await startManaged({ data })
  const api = apiAt(server.managementPort, 'app:correct horse')
  expect((await guest('GET whoami')).status).toBe(401)
  expect((await api('GET users')).body).toEqual([{ name: 'app', tags: ['administrator'], limits: {} }])
  expect((await api('GET vhosts?sort=name&columns=name')).body).toEqual([{ name: '/' }, { name: 'shop' }])
  expect((await api('GET permissions')).body).toEqual([{ user: 'app', vhost: 'shop', ...ALL }])
})

it('applies changed permissions to open connections, and closes those of a deleted user or virtual host', async () => {
  const { server, api } = await startManaged()
  await api('POST definitions', DEFINITIONS)
  const publisher = await channelAt(server.port, APP)
  await publisher.call('confirm.select')
  publisher.publish('', 'orders', 'allowed')
  expect(await publisher.confirmed()).toBe('basic.ack')
  await api('PUT permissions/shop/app', { configure: '', write: '', read: '.*' })
  publisher.publish('', 'orders', 'refused')
  await expect(publisher.confirmed()).rejects.toThrow('403')
  expect((await apiAt(server.managementPort, 'app:test12')('DELETE queues/shop/orders')).status).toBe(401)
  const consumer = await channelAt(server.port, { virtualHost: 'shop' })
  await consumer.call('basic.consume', { queue: 'orders', consumerTag: 'mine' })
  await consumer.message()
  expect((await api('GET consumers/shop')).body).toMatchObject([
    { consumer_tag: 'mine', queue: { name: 'orders' } },
  ])
  await api('DELETE users/app')
  expect((await api('GET connections')).body).toMatchObject([{ user: 'guest' }])
  await api('DELETE vhosts/shop')
  await expect(consumer.message()).rejects.toThrow("vhost 'shop' was deleted")
  await api('PUT vhosts/shop')
  expect((await api('GET queues')).body).toEqual([])
})

it('does not change what the configuration sets', async () => {
  const users = [{ name: 'ops', password: 'secret', tags: ['administrator'], permissions: { '/': ALL } }]
  const { server, api: guest } = await startManaged({ mq: { users } })
  const api = apiAt(server.managementPort, 'ops:secret')
  expect(
    await statusesOf(api, [
      ['PUT users/ops', { password: 'other' }],
      ['PUT users/guest', { password: 'guest' }],
      ['DELETE users/ops'],
      ['DELETE permissions/%2F/ops'],
      ['DELETE vhosts/%2F'],
      ['PUT vhosts/shop'],
      ['PUT queues/shop/orders'],
    ]),
  ).toEqual([400, 400, 400, 400, 400, 201, 201])
  expect((await guest('GET whoami')).status).toBe(401)
  expect(JSON.stringify(await api('GET definitions'))).not.toContain('secret')
})

it('imports its own export into another server, and names parameters in a warning', async () => {
  const [first, second] = [await startManaged(), await startManaged()]
  expect(
    await first.api('POST definitions', {
      ...DEFINITIONS,
      parameters: [{ name: 'up', vhost: 'shop', component: 'shovel' }],
    }),
  ).toEqual({
    status: 200,
    body: { warnings: ['parameters are not supported, and were ignored: parameters[0] "up"'] },
  })
  const { body: exported } = await first.api('GET definitions')
  expect(exported).toMatchObject({ queues: DEFINITIONS.queues, bindings: DEFINITIONS.bindings })
  expect(exported.users).toEqual([
    { name: 'guest', tags: ['administrator'] },
    { name: 'app', tags: ['management'] },
  ])
  expect((await second.api('POST definitions', exported)).body.warnings).toEqual([
    'users[0] "guest" has no password or password_hash, and keeps its present one',
    'users[1] "app" has no password or password_hash, and cannot log in until it gets one',
  ])
  expect((await second.api('GET definitions')).body).toEqual(exported)
  for (const login of ['app:', 'app:test12'])
    expect((await apiAt(second.server.managementPort, login)('GET whoami')).status).toBe(401)
  for (const none of [{}, { password_hash: '' }, { password_hash: null, hashing_algorithm: null }])
    expect((await first.api('POST definitions', { users: [{ name: 'app', ...none }] })).status).toBe(200)
  expect(await (await channelAt(first.server.port, APP)).count('orders')).toBe(0)
})

it('says that it does not support parameters and streams as the default queue type', async () => {
  const { api } = await startManaged()
  expect((await api('PUT parameters/shovel/%2F/up', {})).body.reason).toBe(
    'fenbu does not support parameters',
  )
  const vhosts = [{ name: 'shop', metadata: { default_queue_type: 'stream' } }]
  expect((await api('POST definitions', { vhosts })).body.warnings).toEqual([
    expect.stringContaining('vhosts[0] "shop": the default queue type stream was ignored'),
  ])
})

it('changes nothing for invalid definitions, and names the entry', async () => {
  const { api } = await startManaged()
  const state = async () => ({ ...(await api('GET definitions')).body, users: (await api('GET users')).body })
  const before = await state()
  for (const [section, entry, reason] of [
    ['users', { name: 'x', password: 5 }, 'users[1] "x": \'password\''],
    ['permissions', { user: 'app', vhost: 'shop', ...ALL, read: '(' }, 'permissions[1] "app": \'read\''],
    ['exchanges', { name: 'x', vhost: 'shop', type: 'odd' }, 'exchanges[1] "x": unknown exchange type'],
    ['queues', { name: 'x', vhost: 'shop', arguments: { 'x-message-ttl': -1 } }, 'queues[1] "x": '],
    ['queues', { name: 'x', vhost: 'none' }, "vhost 'none' does not exist"],
    ['bindings', { ...DEFINITIONS.bindings[0], destination: 'x' }, 'bindings[1] "x": queue'],
    ['vhosts', { name: 5 }, "vhosts[1]: 'name'"],
  ])
    expect(
      await api('POST definitions', { ...DEFINITIONS, [section]: [...DEFINITIONS[section], entry] }),
    ).toEqual({
      status: 400,
      body: { error: 'bad_request', reason: expect.stringContaining(reason) },
    })
  expect((await api('POST definitions', '{"users":')).status).toBe(400)
  expect(await state()).toEqual(before)
})

it('accepts or refuses definitions with any damaged field, without an internal error', async () => {
  const { api } = await startManaged()
  const places = Object.entries(DEFINITIONS).flatMap(([section, [entry]]) =>
    Object.keys(entry).map((key) => [section, key]),
  )
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(...places), fc.jsonValue(), async ([section, key], value) => {
      const damaged = { ...DEFINITIONS, [section]: [{ ...DEFINITIONS[section][0], [key]: value }] }
      expect([200, 204, 400]).toContain((await api('POST definitions', damaged)).status)
    }),
    { seed: firstSeed, numRuns: 60 },
  )
})
