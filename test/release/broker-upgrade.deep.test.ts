import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished, vi } from 'vitest'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { freePort } from '../free-port.ts'
import { Client } from '../server/broker/client.ts'
import { newBrokerCluster } from '../server/broker/cluster-broker.ts'
import {
  buildRelease,
  CURRENT,
  commandOf,
  importFrom,
  LATEST_RELEASE,
  releasesSince,
} from './released-build.js'
import { startReleasedCluster } from './released-cluster.ts'
import { spawnServer } from './server-process.js'

const WITHOUT_BROKER = await buildRelease('0733f47')

it('a cluster of 0733f47 in which an initial member was replaced gains the broker when it is upgraded with a stop', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-upgrade-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const ports = [await freePort(), await freePort(), await freePort(), await freePort(), await freePort()]
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const servers = []
  const start = (version, at, members) => {
    const flags = ['--port', `${ports[at]}`, '--data', join(directory, `${at}`)]
    const server = spawnServer(version, [...flags, '--cluster', members.map((one) => addresses[one]).join()])
    servers[at] = server
    onTestFinished(() => server.stop('SIGKILL'))
    return server.ready
  }
  const cluster = (version, ...args) =>
    promisify(execFile)(process.execPath, [commandOf(version), 'cluster', ...args, '--server', addresses[0]])
  const report = (at) => askServer(addresses[at], { ask: 'report' }, { timeoutMs: 60_000 })

  await Promise.all([0, 1, 2].map((at) => start(WITHOUT_BROKER, at, [0, 1, 2])))
  const members = [0, 1, 3]
  const joined = start(WITHOUT_BROKER, 3, members)
  await expect.poll(() => report(3)).toBeDefined()
  await cluster(WITHOUT_BROKER, 'add', addresses[3])
  await joined
  await cluster(WITHOUT_BROKER, 'remove', (await report(2)).nodeId)
  await servers[2].stop()

  for (const at of members) expect(await servers[at].stop()).toBe(0)
  await Promise.all(members.map((at) => start(CURRENT, at, members)))

  const url = `fenbu://${members.map((at) => addresses[at]).join()}`
  const mq = (await importFrom(WITHOUT_BROKER, 'fenbu/mq')).connect(url)
  onTestFinished(() => mq.close())
  await mq.queue('orders').send('after the upgrade', { timeoutMs: 60_000 })
  const groupAt = async (at) => (await report(at)).groups.find(({ name }) => name === 'mq')
  await expect
    .poll(async () => (await groupAt(3))?.voters.map(({ address }) => address).sort())
    .toEqual(members.map((at) => addresses[at]).sort())
  expect((await cluster(WITHOUT_BROKER, 'status')).stdout).toMatch(/leads .*mq/)

  // A server of 0733f47 could never vote in the broker's group.
  start(WITHOUT_BROKER, 4, [0, 4]).catch(() => undefined)
  await expect.poll(() => report(4)).toBeDefined()
  await expect(cluster(CURRENT, 'add', addresses[4])).rejects.toThrow("cannot run the cluster's group")

  const { leader } = await groupAt(0)
  for (const at of members) if ((await report(at)).nodeId === leader) await servers[at].stop('SIGKILL')
  expect(await new Promise((resolve, reject) => mq.queue('orders').consume(resolve).catch(reject))).toBe(
    'after the upgrade',
  )
})

it('a member that is limited to coordination holds the broker back', async () => {
  const cluster = await newBrokerCluster()
  onTestFinished(() => cluster.stop())
  await Promise.all([
    cluster.startMember(0),
    cluster.startMember(1),
    cluster.startMember(2, { only: ['coordination'] }),
  ])
  await expect(Client.open(cluster.port)).rejects.toThrow(`support it; waiting for ${cluster.addresses[2]}`)
  await cluster.stopMember(2)
  await cluster.startMember(2)
  await expect.poll(() => Client.open(cluster.port).then((client) => client.close())).toBeUndefined()
})

it.each(releasesSince('cb9c403'))(
  'a cluster of %s keeps its messages through its upgrade, and serves the clients of that release',
  async (release) => {
    const { build, addresses, upgrade, upgradeSteps } = await startReleasedCluster(release)
    const sent = []
    /** Each version's client sends through each member, so that both versions tunnel to the leader. */
    async function sendEverywhere(versions) {
      for (const version of versions)
        for (const address of addresses) {
          await using mq = (await importFrom(version, 'fenbu/mq')).connect(`fenbu://${address}`)
          await mq.queue('orders').send(sent.length, { timeoutMs: 60_000 })
          sent.push(sent.length)
        }
    }
    await sendEverywhere([build])
    for (const members of upgradeSteps) {
      await upgrade(members)
      await sendEverywhere([build, CURRENT])
    }

    await using mq = (await importFrom(build, 'fenbu/mq')).connect(`fenbu://${addresses.join()}`)
    // A message that was resent during an election may arrive twice.
    const received = new Set()
    await mq.queue('orders').consume((number) => void received.add(number), { concurrency: 1 })
    await expect.poll(() => [...received]).toEqual(sent)
  },
)

it('a released and a current member replicate large entries to each other, whichever leads', async () => {
  const { addresses, upgrade } = await startReleasedCluster(LATEST_RELEASE)
  await upgrade([0])
  const ask = (at, request) => askServer(addresses[at], request, { timeoutMs: 60_000 })
  const groupsAt = async (at) => (await ask(at, { ask: 'report' })).groups
  const appliedAt = async (at) =>
    Object.fromEntries((await groupsAt(at)).map(({ name, appliedIndex }) => [name, appliedIndex]))
  const { connect } = await importFrom(CURRENT, 'fenbu/coordination')

  for (const leader of [0, 1]) {
    const { nodeId } = await ask(leader, { ask: 'report' })
    await expect.poll(() => ask(leader, { ask: 'transfer', node: nodeId })).toBeDefined()
    for (const [at, address] of addresses.entries()) {
      await using mq = (await importFrom(CURRENT, 'fenbu/mq')).connect(`fenbu://${address}`)
      await mq.queue('documents').send('x'.repeat(5_000_000), { timeoutMs: 60_000 })
      await using tree = await connect(`zookeeper://${address}`)
      await tree.create(`/${leader}-${at}`, new Uint8Array(900_000))
    }

    await vi.waitFor(async () => {
      const [first, ...others] = await Promise.all([0, 1, 2].map(appliedAt))
      expect(others).toEqual([first, first])
    }, 30_000)
    expect((await groupsAt(leader)).find(({ name }) => name === 'mq').leader).toBe(nodeId)
  }
})

it.each(releasesSince('cb9c403'))(
  'a member that an interrupted add of %s left as a learner of the broker votes after the upgrade',
  async (release) => {
    const build = await buildRelease(release)
    const directory = mkdtempSync(join(tmpdir(), 'fenbu-upgrade-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const [founderPort, addedPort, proxyPort] = [await freePort(), await freePort(), await freePort()]
    const [founder, added] = [founderPort, proxyPort].map((port) => `127.0.0.1:${port}`)
    const start = (version, port, ...flags) => {
      const server = spawnServer(version, [
        '--port',
        `${port}`,
        '--data',
        join(directory, `${port}`),
        ...flags,
      ])
      onTestFinished(() => server.stop('SIGKILL'))
      return server
    }
    const first = start(build, founderPort, '--cluster', founder)
    await using mq = (await importFrom(build, 'fenbu/mq')).connect(await first.ready)
    await mq.queue('orders').send('the backlog', { timeoutMs: 60_000 })

    // The founder is killed when it begins to copy the broker's log.
    let killed: Promise<unknown> | undefined
    const proxy = createServer((near) => {
      const far = connect(addedPort, '127.0.0.1')
      near.on('data', (data) => {
        if (killed || !data.includes('the backlog')) return void far.write(data)
        killed = first.stop('SIGKILL')
        near.destroy()
      })
      far.pipe(near)
      for (const socket of [near, far]) socket.on('error', () => undefined)
      near.on('close', () => far.destroy())
      far.on('close', () => near.destroy())
    }).listen(proxyPort, '127.0.0.1')
    onTestFinished(() => void proxy.close())
    const startAdded = (version) =>
      start(version, addedPort, '--address', added, '--cluster', `${founder},${added}`)
    const second = startAdded(build)
    const ask = (address, request) => askServer(address, request, { timeoutMs: 60_000 })
    await expect.poll(() => ask(added, { ask: 'report' })).toBeDefined()
    second.ready.catch(() => undefined)
    await expect(ask(founder, { ask: 'add', address: added })).rejects.toMatchObject({
      code: 'HOST_CONNECTION_LOST',
    })
    expect(killed).toBeDefined()
    await killed

    const voters = async () =>
      (await ask(founder, { ask: 'report' })).groups.map(({ voters }) => voters.length)
    // A member of the latest release keeps running. An older cluster is upgraded with a stop.
    const isRolling = release === LATEST_RELEASE
    if (!isRolling) await second.stop()
    const restarted = [
      start(CURRENT, founderPort, '--cluster', founder),
      isRolling ? second : startAdded(CURRENT),
    ]
    await Promise.all(restarted.map(({ ready }) => ready))
    await expect.poll(voters).toEqual([2, 2, 2, 2])
  },
)
