import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { seededRandom } from '../../../sim/simulator/index.ts'
import * as currentCore from '../../../src/server/broker/core/index.ts'
import { askServer } from '../../../src/server/cluster/peers/index.ts'
import { freePort } from '../../free-port.ts'
import { ALL, apiAt, channelAt } from '../../server/admin/api.ts'
import { policyDefinitions } from '../../server/admin/policies.ts'
import { publishAt, tenantDefinitions } from '../../server/admin/topic-permissions.ts'
import { newBrokerCluster } from '../../server/broker/cluster-broker.ts'
import { MemoryPages } from '../../server/broker/memory-pages.ts'
import { importModule } from '../released-build.js'
import {
  connect,
  load,
  PACKAGES,
  SLOW_MS,
  server,
  startReleasedCluster,
  temporaryDirectory,
  VERSIONS,
} from './versions.ts'

it('a cluster keeps its messages through its upgrade, and serves the clients of both versions', async () => {
  const { addresses, upgrade } = await startReleasedCluster()
  const sent = []
  /** Each client sends through each member, so that both versions tunnel to the leader. */
  async function sendEverywhere() {
    for (const version of VERSIONS)
      for (const address of addresses) {
        await using mq = (await load(version, 'fenbu/mq')).connect(`fenbu://${address}`)
        await mq.queue('orders').send(sent.length, { timeoutMs: SLOW_MS })
        sent.push(sent.length)
      }
  }
  await sendEverywhere()
  for (const at of addresses.keys()) {
    await upgrade(at)
    await sendEverywhere()
  }

  const mq = await connect('released', 'fenbu/mq', `fenbu://${addresses.join()}`)
  // A message that was resent during an election may arrive twice.
  const received = new Set()
  await mq.queue('orders').consume((number) => void received.add(number), { concurrency: 1 })
  await expect.poll(() => [...received]).toEqual(sent)
})

it('a released and a current member replicate large entries to each other, whichever leads', async () => {
  const { addresses, upgrade } = await startReleasedCluster()
  await upgrade(0)
  const ask = (at, request) => askServer(addresses[at], request, { timeoutMs: SLOW_MS })
  const groupsAt = async (at) => (await ask(at, { ask: 'report' })).groups
  const appliedAt = async (at) =>
    Object.fromEntries((await groupsAt(at)).map(({ name, appliedIndex }) => [name, appliedIndex]))

  for (const leader of [0, 1]) {
    const { nodeId } = await ask(leader, { ask: 'report' })
    await expect.poll(() => ask(leader, { ask: 'transfer', node: nodeId })).toBeDefined()
    for (const [at, address] of addresses.entries()) {
      await using mq = (await load('current', 'fenbu/mq')).connect(`fenbu://${address}`)
      await mq.queue('documents').send('x'.repeat(5_000_000), { timeoutMs: SLOW_MS })
      const tree = await connect('current', 'fenbu/coordination', `zookeeper://${address}`)
      await tree.create(`/${leader}-${at}`, new Uint8Array(900_000))
    }

    await vi.waitFor(async () => {
      const [first, ...others] = await Promise.all([0, 1, 2].map(appliedAt))
      expect(others).toEqual([first, first])
    }, 30_000)
    expect((await groupsAt(leader)).find(({ name }) => name === 'mq').leader).toBe(nodeId)
  }
})

const SECRET = 'sixteen characters'
const OPS = { name: 'ops', password: 'ops', tags: ['administrator'], permissions: { '/': ALL } }

it('a cluster of both versions deletes removed users and enforces topic permissions, whichever leads, and takes a released member', async () => {
  const folder = temporaryDirectory()
  writeFileSync(join(folder, 'secret'), SECRET)
  writeFileSync(join(folder, 'users'), JSON.stringify([OPS]))
  const cluster = await newBrokerCluster({ mq: { users: [OPS] }, cluster: { secret: SECRET } })
  onTestFinished(() => cluster.stop())
  function startReleased(member) {
    return server('released', [
      ...['--port', `${cluster.portOf(member)}`, '--data', join(cluster.folder, `${member}`)],
      ...['--cluster', cluster.addresses.join(), '--cluster-secret-file', join(folder, 'secret')],
      ...['--amqp-users', join(folder, 'users')],
    ])
  }
  const report = (member) => cluster.ask(member, { ask: 'report' })
  const leadOnRelease = () =>
    expect
      .poll(async () => {
        await cluster.ask(2, { ask: 'transfer', node: (await report(2)).nodeId })
        return (await report(2)).groups.find(({ name }) => name === 'mq')?.role
      })
      .toBe('leader')
  const api = apiAt(cluster.port, 'ops:ops')

  await Promise.all([startReleased(2).ready, cluster.startMember(0), cluster.startMember(1)])
  for (const [user, lead] of Object.entries({ east: leadOnRelease, west: () => cluster.transferTo(1) })) {
    await lead()
    const vhosts = [{ name: '/', default_queue_type: 'quorum' }]
    // The status would be 200 if the import had warnings. A leader may first have to learn what the members support.
    await expect
      .poll(async () => (await api('POST definitions', { ...tenantDefinitions(user), vhosts })).status)
      .toBe(204)
    expect(await publishAt(cluster.port, 'other.paid', { user })).toBe(403)
    expect(await publishAt(cluster.port, `${user}.paid`, { user })).toBe('basic.ack')

    await api('PUT users/shop', { password: 'old', tags: 'administrator' })
    for (const users of [[OPS, { ...OPS, name: 'shop' }], [OPS]])
      await cluster.servers[0].reloadUsers({ mq: { users } })
    await expect.poll(async () => (await apiAt(cluster.port, 'shop:old')('GET whoami')).status).toBe(401)
  }

  // The released member has applied all that the current leader has logged.
  await leadOnRelease()
  expect(await publishAt(cluster.port, 'other.paid', { user: 'west' })).toBe(403)

  await cluster.transferTo(1)
  cluster.addresses.push(`127.0.0.1:${await freePort()}`)
  const added = startReleased(3)
  await expect.poll(() => report(3)).toBeDefined()
  await cluster.ask(1, { ask: 'add', address: cluster.addresses[3] })
  await added.ready
  await expect
    .poll(async () => (await report(1)).groups.map(({ voters }) => voters.length))
    .toEqual([4, 4, 4, 4])
})

it('a released leader adds a current member to a cluster with topic permissions', async () => {
  const [port, addedPort, managementPort] = [await freePort(), await freePort(), await freePort()]
  const [founder, added] = [port, addedPort].map((one) => `127.0.0.1:${one}`)
  const start = (version, own, ...flags) =>
    server(version, ['--port', `${own}`, '--data', temporaryDirectory(), ...flags])
  await start('released', port, '--cluster', founder, '--management', `${managementPort}`).ready
  await expect
    .poll(async () => (await apiAt(managementPort)('POST definitions', tenantDefinitions())).status)
    .toBe(204)

  const joined = start('current', addedPort, '--cluster', `${founder},${added}`).ready
  const ask = (address, request) => askServer(address, request, { timeoutMs: SLOW_MS })
  await expect.poll(() => ask(added, { ask: 'report' })).toBeDefined()
  await ask(founder, { ask: 'add', address: added })
  await joined
  await expect.poll(() => publishAt(addedPort, 'other.paid')).toBe(403)
})

it('a cluster applies its policies through its upgrade, whichever version leads', async () => {
  const file = join(temporaryDirectory(), 'definitions.json')
  writeFileSync(file, JSON.stringify(policyDefinitions()))
  const { addresses, upgrade } = await startReleasedCluster(['--definitions', file])
  const ports = addresses.map((address) => Number(address.split(':')[1]))
  const ask = (at, request) => askServer(addresses[at], request, { timeoutMs: SLOW_MS })
  async function leadOn(at) {
    const { nodeId } = await ask(at, { ask: 'report' })
    await expect.poll(() => ask(at, { ask: 'transfer', node: nodeId })).toBeDefined()
  }
  /** Sends a message that only a policy keeps, and one that needs none. Resolves with the number of all kept ones. */
  async function keptAt(at) {
    await leadOn(at)
    const channel = await channelAt(ports[at])
    channel.publish('shop', 'unknown', '')
    channel.publish('rescue', '', '')
    return await channel.count('kept')
  }

  await upgrade(0)
  await leadOn(0)
  await expect
    .poll(async () => (await apiAt(ports[0])('POST definitions', policyDefinitions())).status)
    .toBe(204)
  await upgrade(1)
  expect([await keptAt(0), await keptAt(2)]).toEqual([2, 4])

  await upgrade(2)
  expect([await keptAt(0), await keptAt(1), await keptAt(2)]).toEqual([6, 8, 10])
})

function newMachine({ Broker, BrokerMachine, resolveBrokerOptions }) {
  const world = { log: {}, pages: new MemoryPages(), random: seededRandom('member'), soon() {}, wakeAt() {} }
  return new BrokerMachine(new Broker(world, resolveBrokerOptions(), '0'))
}

function snapshotOf(machine) {
  const cursor = machine.snapshot()
  const chunks = []
  for (let chunk = cursor.next(4_096); chunk; chunk = cursor.next(4_096)) chunks.push(Uint8Array.from(chunk))
  cursor.close()
  return chunks
}

it.each([1, 3])(
  "both versions reach the same state from dead letters of version %i, and load each other's snapshot",
  async (version) => {
    const cores = [await importModule(PACKAGES.released, 'server/broker/core/index.js'), currentCore]
    const entries = JSON.parse(
      readFileSync(`test/server/broker/fixtures/dead-letter-log-${version}.json`, 'utf8'),
    )
    const machines = cores.map((core) => newMachine(core))
    for (const machine of machines)
      for (const entry of entries)
        machine.apply({ ...entry, data: new Uint8Array(Buffer.from(entry.data, 'hex')) })
    expect(machines[1].digest()).toBe(machines[0].digest())

    for (const [at, core] of cores.entries()) {
      const follower = newMachine(core)
      const loader = follower.restore()
      for (const chunk of snapshotOf(machines[1 - at])) loader.add(chunk)
      loader.finish()
      expect(follower.digest()).not.toBe(newMachine(core).digest())
      expect(snapshotOf(follower)).toEqual(snapshotOf(machines[at]))
    }
  },
)
