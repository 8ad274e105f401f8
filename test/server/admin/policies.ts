import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { Client, table } from '../broker/client.ts'
import { ALL, apiAt } from './api.ts'

const JSON_BODY = { 'content-type': 'application/json' }
const QUORUM = { 'x-queue-type': 'quorum' }

/** The file that both brokers import. Every dead letter and unroutable message that a policy keeps reaches the queue `kept`. */
export function policyDefinitions(vhost = '/') {
  const text = readFileSync('test/server/admin/policy-definitions.json', 'utf8')
  return JSON.parse(text.replaceAll('"vhost": "/"', `"vhost": "${vhost}"`))
}

export function policy(name, pattern, definition, more = {}) {
  return { vhost: '/', name, pattern, definition, ...more }
}

/** The contract of fenbu and RabbitMQ. Version 3.10 of RabbitMQ cannot select a queue type with `apply-to`. */
export function testPolicies(start, { selectsQueueTypes }) {
  async function open({ isImported = true } = {}) {
    const { port, managementPort } = await start()
    const request = apiAt(managementPort)
    const api = (line, body?) => request(line, body, JSON_BODY)
    const vhost = `host-${randomUUID().slice(0, 8)}`
    await api(`PUT vhosts/${vhost}`, {})
    await api(`PUT permissions/${vhost}/guest`, ALL)
    const importFile = async () =>
      expect((await api('POST definitions', policyDefinitions(vhost))).status).toBe(204)
    if (isImported) await importFile()

    const client = await Client.open(port, { virtualHost: vhost })
    onTestFinished(async () => {
      await client.close()
      await api(`DELETE vhosts/${vhost}`)
    })
    const channel = await client.channel()
    await channel.call('confirm.select')

    const declare = (queue, args = {}) =>
      channel.call('queue.declare', { queue, durable: true, arguments: table(args) })
    async function publish(exchange, key, ...bodies) {
      const answers = []
      for (const body of bodies) {
        channel.publish(exchange, key, body)
        answers.push(await channel.confirmed())
      }
      return answers
    }
    async function reject(queue, body) {
      await publish('', queue, body)
      const { fields } = await channel.get(queue, false)
      channel.send('basic.reject', { deliveryTag: fields.deliveryTag, requeue: false })
    }
    /** Waits until a queue has this many messages, and takes them as `key:body`. */
    async function take(queue, count) {
      await expect.poll(() => channel.count(queue), { timeout: 10_000 }).toBe(count)
      const taken = []
      while (taken.length < count) {
        const { fields, body } = await channel.get(queue)
        taken.push(`${fields.routingKey}:${body}`)
      }
      return taken
    }
    return { api, vhost, client, channel, importFile, declare, publish, reject, take }
  }

  it('keeps the messages that imported queues reject and imported exchanges cannot route', async () => {
    const { declare, publish, reject, take } = await open()
    await publish('shop', 'unknown', 'a')
    expect(await take('kept', 1)).toEqual(['unknown:a'])

    // A policy is no argument.
    await declare('invoices')
    await reject('invoices', 'b')
    expect(await take('kept', 1)).toEqual(['invoices:b'])
  })

  it('applies policies to later queues and exchanges, durable or not, wherever the pattern matches the name', async () => {
    const { channel, declare, publish, reject, take } = await open()
    await declare('old.INVOICES.paid', QUORUM)
    await channel.call('queue.declare', { queue: 'my-invoices', exclusive: true })
    await channel.call('exchange.declare', { exchange: 'shop.eu', type: 'topic' })
    // The policy of that name applies only to queues.
    await channel.call('exchange.declare', { exchange: 'invoices', type: 'topic' })

    await publish('invoices', 'lost', 'a')
    await publish('shop.eu', 'b', 'b')
    await reject('old.INVOICES.paid', 'c')
    await reject('my-invoices', 'd')
    expect((await take('kept', 3)).sort()).toEqual(['b:b', 'my-invoices:d', 'old.INVOICES.paid:c'])
  })

  it('applies only the matching policy with the highest priority', async () => {
    const { declare, publish, reject, take } = await open()
    await declare('invoices.renamed')
    await reject('invoices.renamed', 'a')
    expect(await take('kept', 1)).toEqual(['renamed:a'])

    // This policy has a routing key, and does not inherit the exchange of the lower one.
    await declare('invoices.key-only')
    await reject('invoices.key-only', 'lost')
    await declare('own.key-only', { 'x-dead-letter-exchange': 'rescue' })
    await reject('own.key-only', 'b')
    expect(await take('kept', 1)).toEqual(['from-policy:b'])

    await declare('invoices.brief')
    await publish('', 'invoices.brief', 'c')
    expect(await take('kept', 1)).toEqual(['invoices.brief:c'])
  })

  it("prefers an argument's exchange and routing key, and the lower of two limits", async () => {
    const { channel, declare, publish, reject, take } = await open()
    await declare('own')
    await declare('a.renamed', { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'own' })
    await reject('a.renamed', 'a')
    const alternate = table({ 'alternate-exchange': 'amq.fanout' })
    await channel.call('exchange.declare', { exchange: 'shop.own', type: 'topic', arguments: alternate })
    await channel.call('queue.bind', { queue: 'own', exchange: 'amq.fanout' })
    await publish('shop.own', 'b', 'b')
    expect((await take('own', 2)).sort()).toEqual(['b:b', 'own:a'])

    for (const [queue, limit, dropped] of [
      ['a.two', 1, 2],
      ['b.two', 3, 1],
    ]) {
      await declare(queue, { 'x-max-length': limit })
      await publish('', queue, '1', '2', '3')
      expect(await take('kept', dropped)).toEqual([`${queue}:1`, `${queue}:2`].slice(0, dropped))
    }
    await declare('slow.brief', { 'x-message-ttl': 3_600_000 })
    await publish('', 'slow.brief', 'c')
    expect(await take('kept', 1)).toEqual(['slow.brief:c'])
  })

  it("lets a policy's overflow override the argument only in a quorum queue", async () => {
    const { declare, publish } = await open()
    await declare('plain.full')
    await declare('classic.full', { 'x-overflow': 'drop-head' })
    await declare('quorum.full', { ...QUORUM, 'x-overflow': 'drop-head' })
    expect(await publish('', 'plain.full', '1', '2')).toEqual(['basic.ack', 'basic.nack'])
    expect(await publish('', 'classic.full', '1', '2')).toEqual(['basic.ack', 'basic.ack'])
    // A quorum queue of RabbitMQ takes a few messages beyond its limit.
    await expect.poll(() => publish('', 'quorum.full', '1')).toEqual(['basic.nack'])
  })

  it('skips a policy with a key of another queue type, and applies the delivery limit to a quorum queue', async () => {
    const { channel, declare, publish, take } = await open()
    await declare('invoices.classic.poison')
    await declare('invoices.quorum.poison', QUORUM)
    for (const [queue, requeue] of [
      ['invoices.classic.poison', false],
      ['invoices.quorum.poison', true],
    ]) {
      await publish('', queue, 'a')
      const { fields } = await channel.get(queue, false)
      channel.send('basic.reject', { deliveryTag: fields.deliveryTag, requeue })
    }
    expect((await take('kept', 2)).sort()).toEqual(['invoices.classic.poison:a', 'poison:a'])
  })

  it('adds an operator policy to the ordinary one, with the lower of their limits', async () => {
    const { declare, publish, take } = await open()
    await declare('capped.two')
    await publish('', 'capped.two', '1', '2')
    expect(await take('kept', 1)).toEqual(['capped.two:1'])
  })

  it('deletes an unused queue whose policy has expires', async () => {
    const { api, vhost, declare } = await open()
    await declare('scratch')
    await expect
      .poll(async () => (await api(`GET queues/${vhost}/scratch`)).status, { timeout: 10_000 })
      .toBe(404)
  })

  it('applies length limits to the messages that a queue already has, and a TTL only to later ones', async () => {
    const { api, vhost, channel, importFile, declare, publish, take } = await open({ isImported: false })
    for (const queue of ['old.two', 'old.small', 'old.brief']) {
      await declare(queue)
      await publish('', queue, 'aaaa', 'bbbb', 'cccc')
    }
    // RabbitMQ sets the policies of a file before its bindings.
    await api('POST definitions', { ...policyDefinitions(vhost), policies: [], parameters: [] })
    await importFile()
    expect((await take('kept', 3)).sort()).toEqual(['old.small:aaaa', 'old.small:bbbb', 'old.two:aaaa'])

    await declare('new.brief')
    await publish('', 'new.brief', 'd')
    expect(await take('kept', 1)).toEqual(['new.brief:d'])
    expect(await channel.count('old.brief')).toBe(3)
  })

  it('lists, exports, replaces and deletes policies', async () => {
    const { api, vhost, publish, reject, take } = await open()
    const { policies, parameters } = policyDefinitions(vhost)
    const byName = (list) => list.toSorted((a, b) => a.name.localeCompare(b.name))
    expect(byName((await api(`GET policies/${vhost}`)).body)).toEqual(byName(policies))
    expect((await api(`GET operator-policies/${vhost}`)).body).toEqual([
      { vhost, name: 'capped', ...parameters[0].value },
    ])
    const exported = (await api('GET definitions')).body
    expect(exported.policies).toEqual(expect.arrayContaining(policies))
    expect(exported.parameters).toContainEqual(
      expect.objectContaining({ vhost, component: 'operator_policy' }),
    )

    const path = `policies/${vhost}/everything`
    const definition = { 'dead-letter-exchange': 'rescue', 'dead-letter-routing-key': 'new' }
    expect((await api(`PUT ${path}`, { pattern: 'other', definition })).status).toBe(201)
    expect((await api(`PUT ${path}`, { pattern: '', definition, priority: 99 })).status).toBe(204)
    await publish('shop', 'lost', 'a')
    await reject('invoices', 'b')
    expect(await take('kept', 1)).toEqual(['new:b'])

    expect((await api(`DELETE ${path}`)).status).toBe(204)
    expect((await api(`GET ${path}`)).status).toBe(404)
    await publish('shop', 'found', 'c')
    expect(await take('kept', 1)).toEqual(['found:c'])
  })

  if (selectsQueueTypes)
    it('selects the queues of one type with apply-to', async () => {
      const { api, vhost, declare, reject, take } = await open()
      const policies = ['classic', 'quorum'].map((type, priority) => {
        const definition = { 'dead-letter-exchange': 'rescue', 'dead-letter-routing-key': type }
        return policy(type, '^typed', definition, { vhost, priority, 'apply-to': `${type}_queues` })
      })
      await api('POST definitions', { policies })
      await declare('typed.1')
      await declare('typed.2', QUORUM)
      await reject('typed.1', '1')
      await reject('typed.2', '2')
      expect((await take('kept', 2)).sort()).toEqual(['classic:1', 'quorum:2'])
    })
}
