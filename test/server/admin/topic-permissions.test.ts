import { expect, it } from 'vitest'
import { apiAt, channelAt, startManaged } from './api.ts'
import { publishAt, tenantDefinitions, testTopicPermissions } from './topic-permissions.ts'

testTopicPermissions(async () => (await startManaged()).server, { checksExtraRoutes: true })

it('applies an import to a channel that repeats its routing key, and to the management API', async () => {
  const { server, api } = await startManaged()
  const { topic_permissions, ...rest } = tenantDefinitions()
  await api('POST definitions', rest)
  const channel = await channelAt(server.port, { user: 'tenant', password: 'secret' })
  await channel.call('confirm.select')
  channel.publish('events', 'other.paid', '')
  await channel.confirmed()

  await api('POST definitions', { topic_permissions })
  channel.publish('events', 'other.paid', '')
  await expect(channel.confirmed()).rejects.toThrow('write access to topic')

  const asTenant = apiAt(server.managementPort, 'tenant:secret')
  const fields = { routing_key: 'other.paid', properties: {}, payload: '', payload_encoding: 'string' }
  for (const path of ['exchanges/%2F/events/publish', 'bindings/%2F/e/events/q/inbox'])
    expect((await asTenant(`POST ${path}`, fields)).body.reason).toContain('access to topic')
  expect((await asTenant('DELETE topic-permissions/%2F/tenant')).status).toBe(401)
  expect((await api('PUT topic-permissions/%2F/guest', topic_permissions[0])).status).toBe(201)
  expect((await asTenant('GET topic-permissions')).body).toEqual(topic_permissions)
})

it('matches the name of a user literally', async () => {
  const { server, api } = await startManaged()
  await api('POST definitions', tenantDefinitions('a.b'))
  expect(await publishAt(server.port, 'a.b.paid', { user: 'a.b' })).toBe('basic.ack')
  expect(await publishAt(server.port, 'axb.paid', { user: 'a.b' })).toBe(403)
})

it.each(['(', '(?>.*)', undefined])(
  'imports the unusable pattern %s as one that allows no key',
  async (write) => {
    const { server, api } = await startManaged()
    const entry = { user: 'tenant', vhost: '/', exchange: 'events', write: '.*', read: '.*' }
    const topic_permissions = [
      { ...entry, write },
      { ...entry, user: 'missing' },
    ]
    expect(
      (await api('POST definitions', { ...tenantDefinitions(), topic_permissions })).body.warnings,
    ).toEqual([
      expect.stringContaining('"tenant" grants no write permission'),
      expect.stringContaining('"missing" was ignored'),
    ])
    expect(await publishAt(server.port, 'tenant.paid')).toBe(403)
  },
)

it.each(['users/tenant', 'vhosts/shop'])('deletes topic permissions with %s', async (path) => {
  const { api } = await startManaged()
  await api('POST definitions', tenantDefinitions('tenant', 'shop'))
  await api(`DELETE ${path}`)
  expect((await api(`PUT ${path}`, {})).status).toBe(201)
  expect((await api('GET topic-permissions')).body).toEqual([])
})
