import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { refusedAddress } from '../free-port.ts'
import { startRealConsul } from '../interop/real-consul.ts'
import { command, startRealRedisCluster, startRealSentinel } from '../interop/real-redis-topologies.ts'
import { LEASED_ENGINES } from './leased-engines.ts'
import { allAnswer, expectRecovery, expectToSurvive, FAULTS, startLoad, until } from './outage.ts'

const ROUNDS = Number(process.env['FENBU_OUTAGE_ROUNDS'] ?? 1)

describe.each(Object.keys(LEASED_ENGINES))('under load on %s', (name) => {
  it('no call fails and the registrations come back when the server is killed, frozen and restarted empty', async () => {
    const server = await LEASED_ENGINES[name]()
    onTestFinished(() => server.stop())
    const load = await startLoad(server.url, onTestFinished)
    for (let round = 0; round < ROUNDS; round++)
      for (const fault of Object.keys(FAULTS)) await expectToSurvive(server, fault, load)
  })
})

describe('with several hosts', () => {
  it('follows a failover of Redis Sentinel', async () => {
    const servers = await startRealSentinel()
    onTestFinished(() => servers.stop())
    const url = `redis://${await refusedAddress()},127.0.0.1:${servers.client.sentinels[0].port}?sentinel=shop&namespace=shop`
    const load = await startLoad(url, onTestFinished)
    await (await servers.primaryOf()).kill()
    await until(() => load.consumer.status.registry.state !== 'connected')
    await allAnswer(load)
    await expectRecovery(url, load)
  })

  it('keeps services, rules, locks and limits in their slots of a Redis Cluster', async () => {
    const servers = await startRealRedisCluster()
    onTestFinished(() => servers.stop())
    const url = `redis://${servers.client.nodes.map(({ host, port }) => `${host}:${port}`)}?cluster=true&namespace=shop`
    const load = await startLoad(url, onTestFinished)
    await expectRecovery(url, load)
    const app = await connect(url, { limits: { timeoutMs: 60_000 } })
    onTestFinished(() => app.close())
    const names = ['a', 'b', 'c', '{d}', '}']
    for (const service of names) await app.registry.register({ service, host: '127.0.0.1', port: 7001 })
    expect(await app.registry.services()).toEqual([...names, 'echo'].sort())
    await (await app.lock('sku')).close()
    const limit = { type: 'token-bucket', perSecond: 0.001, shared: { name: 'echo', whenStoreDown: 'allow' } }
    const echo = app.service('echo', { limit, timeoutMs: 60_000 })
    await echo.who()
    await expect(echo.who()).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED' })
    await until(() => app.status.governance.rules?.version === 0)
  })

  it('registers at the next Consul agent when the first one dies', async () => {
    const server = await startRealConsul()
    onTestFinished(() => server.stop())
    const agent = await startRealConsul({ join: server.gossipPort })
    onTestFinished(() => agent.stop())
    const url = `consul://127.0.0.1:${agent.port},127.0.0.1:${server.port}`
    const load = await startLoad(url, onTestFinished)
    await agent.kill()
    const local = async () => (await fetch(`http://127.0.0.1:${server.port}/v1/agent/services`)).json()
    await until(async () => Object.keys(await local()).length === load.providers.length)
    await expectRecovery(url, load)
  })
})

describe('a registry on Redis', () => {
  it.each(['deadlines', 'records', 'changes'])('heals when its key for the %s is evicted', async (part) => {
    const server = await LEASED_ENGINES.Redis()
    onTestFinished(() => server.stop())
    const load = await startLoad(server.url, onTestFinished)
    expect(
      await command(server.port, 'del', `fenbu:registry:{echo}:${part}`, 'fenbu:registry:services'),
    ).toBe(2)
    await expectRecovery(server.url, load)
    const registry = await openRegistry(server.url)
    onTestFinished(() => registry.close())
    expect(await registry.services()).toEqual(['echo'])
    expect(await command(server.port, 'info', 'commandstats')).not.toMatch(/cmdstat_(?:keys|[hsz]?scan):/)
  })
})
