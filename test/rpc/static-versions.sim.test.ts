// The search for a version behind a static list, with random deployments, call modes and orders of responses.
import { expect, it } from 'vitest'
import { below, between, pick, seededRandom, VirtualNetwork, VirtualTime } from '../../sim/simulator/index.ts'
import { Connection } from '../../src/platform/host/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { createRpcClientIn } from '../../src/rpc/client/index.ts'
import { KEEPALIVE_DEFAULTS, Provider, SERVER_LIMITS } from '../../src/rpc/server/index.ts'
import { effort, firstSeed } from '../effort.ts'
import { settle, virtualWorld } from './simulation/virtual-world.ts'

const SEEDS = effort < 1 ? 40 : 1_000 * effort
const CALLS = 12
const EVENTS_MAX = 1_000_000
const PORT = 7000

/** A consumer's range, and the versions within it. With `^1`, the consumer asks for 1.0.0 first. */
const RANGES = [
  ['^1', ['1.1.0']],
  ['^1', ['1.0.0', '1.1.0']],
  ['^1.1', ['1.1.0']],
]

/** One or two of the replicas have a version within the range, and the others have 2.0.0. */
function drawVersions(random, matching) {
  const versions = Array(2 + below(random, 6)).fill('2.0.0')
  for (let count = 1 + below(random, 2); count > 0; count--)
    versions[below(random, versions.length)] = pick(random, matching)
  return versions
}

/** Returns the calls that reached no matching version, although a replica has one. */
async function missesOf(seed, mode) {
  const random = seededRandom(seed)
  const [version, matching] = pick(random, RANGES)
  const versions = drawVersions(random, matching)

  const time = new VirtualTime()
  const network = new VirtualNetwork(time, random, {
    nature: () => ({ delayMsMax: between(random, 0, 40), capacityBytes: 2 ** 20, splitting: 0 }),
  })
  const world = virtualWorld(time, network, `world-${seed}`)
  const addresses = versions.map((provided, at) => {
    const life = { ...KEEPALIVE_DEFAULTS, maxConnectionAgeMs: 0 }
    const provider = new Provider({ limits: SERVER_LIMITS, life }, world)
    provider.provide('stock', { who: () => provided }, { version: provided })
    network.listen(`127.0.0.${at + 1}`, PORT, (stream) => {
      const connection = new Connection(stream, provider.service.protocol, {}, undefined, world)
      connection.start(provider.service.accept(connection))
    })
    return `127.0.0.${at + 1}:${PORT}`
  })

  const registry = await openRegistry(`static:stock=${addresses.join(',')}`)
  const client = createRpcClientIn(world, { registry, timeoutMs: 60_000 })
  const retries = below(random, 3)
  const stock = client.service('stock', { version, retries, idempotent: ['who'], ...mode })

  // The calls come both in bursts and further apart than the consumer remembers a refusal.
  const results = []
  let startMs = 0
  for (let call = 0; call < CALLS; call++) {
    startMs += pick(random, [0, between(random, 1, 50), between(random, 900, 1_200)])
    time.after(startMs, async () => results.push(await stock.who().catch(({ code }) => code)))
  }
  await time.run(settle, EVENTS_MAX, () => results.length === CALLS)
  await registry.close()

  expect(results).toHaveLength(CALLS)
  return results
    .filter((result) => !matching.includes(result))
    .map((result) => `seed ${seed}: ${result} for ${version} with ${retries} retries on ${versions}`)
}

it.each([{ mode: 'failover' }, { hedge: { delayMs: 1 }, retryBudget: false }, { hedge: { delayMs: 5 } }])(
  'a consumer with %j reaches a replica with a matching version',
  async (mode) => {
    const misses = []
    for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) misses.push(...(await missesOf(seed, mode)))
    expect(misses).toEqual([])
  },
)
