import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../broker/client.ts'
import { ALL, apiAt } from './api.ts'

/** Definitions that confine a user to the keys that begin with its name. It may also bind those that begin with `public`. */
export function tenantDefinitions(user = 'tenant', vhost = '/') {
  const patterns = { write: '^{username}\\.', read: '(?i)^({username}|{vhost}|public)\\.' }
  return {
    vhosts: [{ name: vhost }],
    users: [{ name: user, password: 'secret', tags: ['management'] }],
    permissions: [{ user, vhost, ...ALL }],
    topic_permissions: ['amq.direct', 'events'].map((exchange) => ({ user, vhost, exchange, ...patterns })),
    exchanges: [{ name: 'events', vhost, type: 'topic', durable: true, auto_delete: false, arguments: {} }],
    queues: [{ name: 'inbox', vhost, durable: true, auto_delete: false, arguments: {} }],
  }
}

/** Resolves with `basic.ack`, or with the reply code of the refusal. */
export async function publishAt(port, key, { exchange = 'events', headers = undefined, ...login } = {}) {
  const client = await Client.open(port, { user: 'tenant', password: 'secret', ...login })
  const channel = await client.channel()
  await channel.call('confirm.select')
  channel.publish(exchange, key, '', headers && { headers: new Map(Object.entries(headers)) })
  return await channel
    .confirmed()
    .catch((error) => error.replyCode)
    .finally(() => client.close())
}

/** The contract of fenbu and RabbitMQ. Version 3 of RabbitMQ does not check CC and BCC. */
export function testTopicPermissions(start, { checksExtraRoutes }) {
  async function imported() {
    const { port, managementPort } = await start()
    const api = apiAt(managementPort)
    const user = `user-${randomUUID().slice(0, 8)}`
    const vhost = `host-${user}`
    const definitions = tenantDefinitions(user, vhost)
    expect((await api('POST definitions', definitions, { 'content-type': 'application/json' })).status).toBe(
      204,
    )
    const login = { user, password: 'secret', virtualHost: vhost }
    const client = await Client.open(port, login)
    onTestFinished(async () => {
      await client.close()
      await api(`DELETE vhosts/${vhost}`)
      await api(`DELETE users/${user}`)
    })
    const publish = (key, options = {}) => publishAt(port, key, { ...login, ...options })
    return { api, user, vhost, definitions, client, publish }
  }

  it('restricts the keys of messages to a topic exchange that has an entry', async () => {
    const { user, publish } = await imported()
    expect(await publish(`${user}.paid`)).toBe('basic.ack')
    expect(await publish('public.paid')).toBe(403)
    for (const exchange of ['amq.topic', 'amq.direct'])
      expect(await publish('other.paid', { exchange })).toBe('basic.ack')

    for (const name of ['CC', 'BCC']) {
      const copyTo = (key) => publish(`${user}.paid`, { headers: { [name]: [`${user}.copy`, key] } })
      expect(await copyTo(`${user}.audit`)).toBe('basic.ack')
      expect(await copyTo('other.paid')).toBe(checksExtraRoutes ? 403 : 'basic.ack')
    }
  })

  it('restricts the keys with which queues and exchanges are bound and unbound', async () => {
    const { user, vhost, client } = await imported()
    const ends = { queue: 'inbox', exchange: 'events', source: 'events', destination: 'amq.fanout' }
    for (const method of ['queue.bind', 'queue.unbind', 'exchange.bind', 'exchange.unbind']) {
      const channel = await client.channel()
      for (const routingKey of [`${user}.#`, `${vhost}.*`, 'PUBLIC.news'])
        await channel.call(method, { ...ends, routingKey })
      await expect(channel.call(method, { ...ends, routingKey: '#' })).rejects.toThrow(
        `access to topic '#' in exchange 'events' in vhost '${vhost}' refused for user '${user}'`,
      )
    }
  })

  it('lists, exports, changes and deletes topic permissions', async () => {
    const { api, user, vhost, definitions, publish } = await imported()
    const path = `topic-permissions/${vhost}/${user}`
    const all = expect.arrayContaining(definitions.topic_permissions)
    for (const list of [
      path,
      'topic-permissions',
      `users/${user}/topic-permissions`,
      `vhosts/${vhost}/topic-permissions`,
    ])
      expect((await api(`GET ${list}`)).body).toEqual(all)
    expect((await api('GET definitions')).body.topic_permissions).toEqual(all)

    const put = async (write) => (await api(`PUT ${path}`, { exchange: 'events', write, read: '' })).status
    expect([await put('('), await put('')]).toEqual([400, 204])
    expect([await publish(`${user}.paid`), await publish('')]).toEqual([403, 'basic.ack'])

    expect((await api(`DELETE ${path}/events`)).status).toBe(204)
    expect(await publish('other.paid')).toBe('basic.ack')
    expect((await api(`GET ${path}`)).body).toHaveLength(1)
    expect((await api(`DELETE ${path}`)).status).toBe(204)
    expect((await api(`GET ${path}`)).status).toBe(404)
    expect(await put('')).toBe(201)
  })
}
