// A static list without a version, whose providers have other versions or groups than the defaults.
import { expect, it } from 'vitest'
import { openRegistry } from '../../src/registry/index.ts'
import { atEnd, callFrom, serve } from './fixture.ts'

function provide(server, label) {
  const [version, group] = label.split(' ')
  const stock = {
    who: () => label,
    port: () => server.address.port,
    tell: (listener) => listener(label),
    async *echo(values) {
      yield* values
    },
  }
  return server.provide('stock', stock, { version, group })
}

/** Each replica is a list of `version` or `version group`. `names` are the replicas' names in the URL. */
async function deploy(replicas, names = []) {
  const servers = await Promise.all(replicas.map(() => serve(undefined, { shedding: false })))
  for (const [at, labels] of replicas.entries()) for (const label of labels) await provide(servers[at], label)

  const parts = servers.map(({ address }, at) => `${names[at] ?? 'stock'}=127.0.0.1:${address.port}`)
  const registry = await openRegistry(`static:${parts.join(';')}`)
  atEnd(() => registry.close())
  return { servers, client: callFrom(registry) }
}

/** The distinct results of a burst that exceeds the retry budget, and then of single calls. */
async function resultsOf(call) {
  const result = () => call().catch(({ code }) => code)
  const results = await Promise.all(Array.from({ length: 200 }, result))
  for (let i = 0; i < 20; i++) results.push(await result())
  return [...new Set(results)].sort()
}

const HEDGED = { hedge: { delayMs: 1 }, retryBudget: false, idempotent: ['who'] }
const times = (count, label) => Array(count).fill([label])

it.each([
  [[['1.1.0']], { retries: 0 }, ['1.1.0']],
  [times(4, '1.1.0'), {}, ['1.1.0']],
  [times(3, '1.1.0'), HEDGED, ['1.1.0']],
  [[['1.1.0', '1.2.0', '2.0.0']], { version: '^1' }, ['1.2.0']],
  [[['1.0.0', '1.1.0 eu']], { group: 'eu' }, ['1.1.0 eu']],
  [[...times(5, '1.0.0'), ['2.0.0']], { version: '^2' }, ['2.0.0']],
  [[['1.0.0', '2.0.0']], {}, ['1.0.0']],
  [[...times(2, '2.0.0'), ['1.0.0']], {}, ['1.0.0']],
  [[['2.0.0'], ['1.0.0']], HEDGED, ['1.0.0']],
  [[...times(9, '1.1.0'), ['1.0.0']], {}, ['1.0.0', '1.1.0']],
  [[...times(6, '2.0.0'), ['1.1.0']], { version: '^1' }, ['1.1.0']],
  [[...times(4, '2.0.0'), ['1.1.0']], { version: '^1', retries: 0 }, ['1.1.0']],
  [[...times(4, '2.0.0'), ['1.1.0']], { version: '^1', ...HEDGED }, ['1.1.0']],
  [[...times(6, '2.0.0'), ['1.0.0']], { version: '^1' }, ['1.0.0']],
  [[...times(4, '1.1.0 eu'), ['1.1.0']], {}, ['1.1.0']],
  [times(4, '2.0.0'), { version: '^1' }, ['RPC_NO_SUCH_SERVICE']],
  [[['2.0.0']], { version: '^1' }, ['RPC_NO_SUCH_SERVICE']],
  [[['1.0.0 eu']], {}, ['RPC_NO_SUCH_SERVICE']],
  [times(2, '1.0.0'), { version: '^2' }, ['RPC_NO_INSTANCE']],
])('with the replicas %j, a consumer with %j gets %j', async (replicas, options, expected) => {
  const stock = (await deploy(replicas)).client.service('stock', options)
  expect(await resultsOf(() => stock.who())).toEqual(expected)
})

it('asks for no other version than one in the URL, and prefers such an entry', async () => {
  const pinned = (await deploy([['1.1.0']], ['stock@1.0.0'])).client
  await expect(pinned.service('stock').who()).rejects.toMatchObject({ code: 'RPC_NO_SUCH_SERVICE' })

  const { client } = await deploy([['2.0.0'], ['2.1.0']], ['stock@2.0.0'])
  expect(await resultsOf(() => client.service('stock', { version: '^2' }).who())).toEqual(['2.0.0'])
})

it('returns to 1.0.0 when the server provides it', async () => {
  const { client, servers } = await deploy([['2.0.0']])
  expect(await client.service('stock').who()).toBe('2.0.0')
  await provide(servers[0], '1.0.0')
  await expect.poll(() => client.service('stock').who(), { timeout: 30_000 }).toBe('1.0.0')
})

it("keeps the balancer's pick", async () => {
  const { client } = await deploy(times(4, '1.1.0'))
  const stock = client.service('stock', { loadBalance: 'round-robin' })
  const ports = await Promise.all([1, 2, 3, 4].map(() => stock.port()))
  expect(new Set(ports).size).toBe(4)
})

it('passes callbacks, streams and broadcasts to another version', async () => {
  const fresh = async () => (await deploy(times(2, '1.1.0'))).client
  expect(await (await fresh()).service('stock').tell((label) => `got ${label}`)).toBe('got 1.1.0')

  async function* numbers() {
    yield* [1, 2]
  }
  const echoed = []
  for await (const number of (await fresh()).service('stock').echo(numbers())) echoed.push(number)
  expect(echoed).toEqual([1, 2])

  expect(await (await fresh()).broadcast('stock', 'who')).toMatchObject([
    { value: '1.1.0' },
    { value: '1.1.0' },
  ])
})
