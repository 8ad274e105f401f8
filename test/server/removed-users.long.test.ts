import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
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

it('a reload deletes the stored user of a removed name for good, and a start warns of such names', async () => {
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
  expect(warnings.at(-1).problem).toContain('both configured and stored: "shop";')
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

it('a stored user cannot log in while its deletion fails', async () => {
  const { server } = await startManaged({ ...configured(OPS), definitions: DEFINITIONS })
  await server.reloadUsers(configured(OPS, SHOP))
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
