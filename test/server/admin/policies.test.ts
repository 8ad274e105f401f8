import { expect, it } from 'vitest'
import { apiAt, channelAt, startManaged } from './api.ts'
import { policy, policyDefinitions, testPolicies } from './policies.ts'

testPolicies(async () => (await startManaged()).server, { selectsQueueTypes: true })

it('binds the dead-letter exchange of a file before its length limit drops messages', async () => {
  const { server, api } = await startManaged()
  const channel = await channelAt(server.port)
  await channel.call('queue.declare', { queue: 'old.two', durable: true })
  for (const body of '12345') channel.publish('', 'old.two', body)
  expect(await channel.count('old.two')).toBe(5)

  await api('POST definitions', policyDefinitions())
  await expect.poll(() => channel.count('kept')).toBe(3)
})

it('applies a new alternate exchange to a channel that repeats its routing key', async () => {
  const { server, api } = await startManaged({ definitions: { ...policyDefinitions(), policies: [] } })
  const channel = await channelAt(server.port)
  channel.publish('shop', 'unknown', '')
  expect(await channel.count('kept')).toBe(0)

  await api('POST definitions', policyDefinitions())
  channel.publish('shop', 'unknown', '')
  expect(await channel.count('kept')).toBe(1)
})

it('shows the policies of a queue and an exchange, and imports its own export', async () => {
  const [first, second] = [await startManaged({ definitions: policyDefinitions() }), await startManaged()]
  await first.api('PUT queues/%2F/capped.two', {})
  const exported = (await first.api('GET definitions/%2F')).body
  expect((await second.api('POST definitions/%2F', exported)).status).toBe(204)

  expect((await second.api('GET definitions/%2F')).body).toEqual(exported)
  expect((await second.api('GET exchanges/%2F/shop')).body.policy).toBe('shop')
  expect((await second.api('GET queues/%2F/capped.two')).body).toMatchObject({
    arguments: {},
    policy: 'two',
    operator_policy: 'capped',
    effective_policy_definition: { 'dead-letter-exchange': 'rescue', 'max-length': 1 },
  })
})

it('chooses by name among equal priorities, and accepts any large limit', async () => {
  const { api } = await startManaged()
  const policies = ['b', 'a', 'c'].map((name) =>
    policy(name, '', { 'message-ttl': 2 ** 62, 'max-length': 2 ** 63 }),
  )
  expect((await api('POST definitions', { policies, queues: [{ name: 'q', vhost: '/' }] })).status).toBe(204)
  expect((await api('GET queues/%2F/q')).body.policy).toBe('a')
})

it('names the keys of an imported policy that have no effect, and applies the others', async () => {
  const { api } = await startManaged()
  const mirrored = policy('ha', '', { 'ha-mode': 'all', 'max-length': 5 })
  const { body } = await api('POST definitions', {
    policies: [mirrored],
    queues: [{ name: 'q', vhost: '/' }],
  })
  expect(body.warnings).toEqual(['policies[0] "ha" has keys that fenbu does not apply: ["ha-mode"]'])
  expect((await api('GET queues/%2F/q')).body.policy).toBe('ha')
  expect((await api('PUT policies/%2F/ha', mirrored)).body.reason).toBe('fenbu does not apply ha-mode')
})

it('imports nothing if a policy is invalid or cannot be applied', async () => {
  const { api } = await startManaged()
  const valid = policy('p', '', { 'max-length': 1 })
  const operator = (value) => ({
    parameters: [{ vhost: '/', name: 'p', component: 'operator_policy', value }],
  })
  const many = Array.from({ length: 20 }, (_, at) => policy(`${at}`, '', { note: 'x'.repeat(60_000) }))
  for (const [change, reason, document = { policies: [{ ...valid, ...change }] }] of [
    [{ pattern: '(' }, `policies[0] "p": 'pattern' cannot be used`],
    [{ pattern: '(?>a)' }, "'pattern' cannot be used"],
    [{ pattern: undefined }, "'pattern' must be a string"],
    [{ name: '' }, "'name' must not be empty"],
    [{ vhost: 'other' }, "vhost 'other' does not exist"],
    [{ 'apply-to': 'queue' }, "'apply-to' must be one of"],
    [{ priority: '1' }, "'priority' must be a number"],
    [{ definition: {} }, "'definition' must not be empty"],
    [{ definition: { 'message-ttl': -1 } }, "invalid value of 'message-ttl'"],
    [{ definition: { 'max-length': '5' } }, "invalid value of 'max-length'"],
    [{ definition: { overflow: 'drop' } }, "invalid value of 'overflow'"],
    [{ definition: { 'consumer-timeout': 0.5 } }, "'consumer-timeout' must be an integer"],
    [{ definition: { 'dead-letter-exchange': [] } }, 'must be a number or a string'],
    [{ definition: { 'alternate-exchange': 'x'.repeat(256) } }, 'exceeds 255 bytes'],
    [
      {},
      "cannot have 'dead-letter-exchange'",
      operator({ ...valid, definition: { 'dead-letter-exchange': 'x' } }),
    ],
    [{}, 'would exceed 1048576 bytes', { policies: many }],
  ]) {
    const { status, body } = await api('POST definitions', {
      ...document,
      queues: [{ name: 'q', vhost: '/' }],
    })
    expect([status, body.reason]).toEqual([400, expect.stringContaining(reason)])
  }
  expect([(await api('GET queues')).body, (await api('GET policies')).body]).toEqual([[], []])
})

it('lets only an administrator change policies, and deletes them with their virtual host', async () => {
  const { server, api } = await startManaged()
  await api('PUT users/app', { password: 'app', tags: 'management' })
  await api('PUT vhosts/shop')
  const body = policy('p', '', { 'max-length': 1 })
  expect((await api('PUT policies/shop/p', body)).status).toBe(201)
  const asUser = apiAt(server.managementPort, 'app:app')
  for (const method of ['PUT', 'DELETE'])
    expect((await asUser(`${method} policies/shop/p`, body)).status).toBe(401)
  expect((await asUser('GET policies')).body).toEqual([])

  await api('DELETE vhosts/shop')
  await api('PUT vhosts/shop')
  expect((await api('GET policies')).body).toEqual([])
})

it.each([{ pattern: '(?>orders)' }, { vhost: 'other' }])(
  'skips a policy without effect that has %j',
  async (change) => {
    const { api } = await startManaged()
    const policies = [policy('ha', '', { 'ha-mode': 'all' }, change)]
    const { body } = await api('POST definitions', { policies })
    expect(body.warnings).toEqual([expect.stringContaining('policies[0] "ha" was ignored')])
  },
)
