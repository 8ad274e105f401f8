import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { ALL, apiAt, channelAt, startManaged } from './admin/api.ts'
import { startBrokerCluster } from './broker/cluster-broker.ts'
import { logged } from './logged.ts'

const OPS = { name: 'ops', password: 'ops', tags: ['administrator'], permissions: { '/': ALL } }
const SHOP = { name: 'shop', password: 'new', permissions: { '/': ALL } }
const DEFINITIONS = {
  vhosts: [{ name: 'billing' }],
  users: [{ name: 'shop', password: 'old', tags: ['administrator'] }],
  permissions: [{ user: 'shop', vhost: 'billing', ...ALL }],
  topic_permissions: [{ user: 'shop', vhost: '/', exchange: 'amq.topic', write: '^shop', read: '^shop' }],
}
const configured = (...users) => ({ mq: { users } })
const oldLogin = async (port) => (await apiAt(port, 'shop:old')('GET whoami')).status

it('a reload deletes the stored user and the stored permissions of a removed name for good', async () => {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-removed-'))
  onTestFinished(() => rm(data, { recursive: true }))
  const start = async (options) => (await startManaged({ data, ...options })).server
  const warnings = logged('warning')
  const deleted = logged('users.deleted')
  await (await start({ definitions: DEFINITIONS })).close()

  const server = await start({
    ...configured(OPS, SHOP, { ...SHOP, name: 'plain' }),
    definitions: DEFINITIONS,
  })
  const channel = await channelAt(server.port, { user: 'shop', password: 'new', virtualHost: 'billing' })
  await server.reloadUsers(configured(OPS))
  await expect(channel.message()).rejects.toThrow("user 'shop' was removed")
  expect(deleted).toMatchObject([{ user: 'shop' }])
  expect(warnings.at(-1).problem).toContain('name the removed users "shop";')
  await server.close()

  const restarted = await start(configured(OPS))
  expect(await oldLogin(restarted.port)).toBe(401)

  // A user that is added again has none of the stored permissions, and all of the stored restrictions.
  await restarted.reloadUsers(configured(OPS, SHOP))
  const api = apiAt(restarted.port, 'ops:ops')
  expect((await api('GET users/shop/permissions')).body).toMatchObject([{ vhost: '/' }])
  expect((await api('GET users/shop/topic-permissions')).body).toEqual(DEFINITIONS.topic_permissions)

  await restarted.reloadUsers(configured(OPS))
  expect((await api('PUT users/shop', DEFINITIONS.users[0])).status).toBe(201)
  expect(await oldLogin(restarted.port)).toBe(200)
})

it('a member that reloads without a majority has the stored user deleted once the broker has a leader', async () => {
  const cluster = await startBrokerCluster({ ...configured(OPS), cluster: { secret: 'sixteen characters' } })
  onTestFinished(() => cluster.stop())
  const deleted = logged('users.deleted')
  await apiAt(cluster.port, 'ops:ops')('POST definitions', DEFINITIONS)
  expect(await oldLogin(cluster.port)).toBe(200)
  await cluster.servers[0].reloadUsers(configured(OPS, SHOP))

  await Promise.all([cluster.stopMember(1), cluster.stopMember(2)])
  await cluster.servers[0].reloadUsers(configured(OPS))
  expect(deleted).toEqual([])

  await cluster.startMember(1)
  await expect.poll(() => deleted).toMatchObject([{ user: 'shop' }])
  await cluster.transferTo(1)
  expect(await oldLogin(cluster.port)).toBe(401)
})

it.each(['standalone', 'cluster'])(
  'the stored password of a user that is removed while the server is stopped stays invalid (%s)',
  async (kind) => {
    const data = await mkdtemp(join(tmpdir(), 'fenbu-removed-'))
    onTestFinished(() => rm(data, { recursive: true }))
    const port = await freePort()
    const cluster = { members: [`127.0.0.1:${port}`], secret: 'sixteen characters' }
    const start = (options) => startServer({ data, port, ...(kind === 'cluster' && { cluster }), ...options })
    await (await start({ definitions: DEFINITIONS })).close()

    {
      await using _ = await start(configured(OPS, SHOP))
      const api = apiAt(port, 'ops:ops')
      // A change is answered after those that the start has proposed.
      await expect.poll(async () => (await api('PUT vhosts/billing', {})).status).toBe(204)
      expect((await api('GET users/shop/permissions')).body).toMatchObject([
        { vhost: '/' },
        { vhost: 'billing' },
      ])
      expect((await api('GET users/shop/topic-permissions')).body).toEqual(DEFINITIONS.topic_permissions)
    }

    await using _ = await start(configured(OPS))
    await expect.poll(() => oldLogin(port)).toBe(401)
    expect((await apiAt(port, 'ops:ops')('GET users/shop')).status).toBe(404)
  },
)

it('a stored user cannot log in while the deletion of its permissions fails', async () => {
  const { server } = await startManaged({ ...configured(OPS), definitions: DEFINITIONS })
  await server.reloadUsers(configured(OPS, SHOP))
  await apiAt(server.port, 'ops:ops')('PUT vhosts/billing', {})
  server.manage = async () => ({ status: 503, body: '{ "reason": "the disk is full" }' })
  await server.reloadUsers(configured(OPS))
  expect(await oldLogin(server.port)).toBe(401)
})

it('a reload takes the write permission from a channel that repeats its routing key', async () => {
  const { server } = await startManaged(configured(SHOP))
  const channel = await channelAt(server.port, { user: 'shop', password: 'new' })
  await channel.call('confirm.select')
  channel.publish('amq.direct', 'key', '')
  await channel.confirmed()

  await server.reloadUsers(configured({ ...SHOP, permissions: { '/': { ...ALL, write: '' } } }))
  channel.publish('amq.direct', 'key', '')
  await expect(channel.confirmed()).rejects.toThrow('write access to exchange')
})
