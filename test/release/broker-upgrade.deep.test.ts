import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { askServer } from '../../src/cluster/peers/index.ts'
import { freePort } from '../free-port.ts'
import { Client } from '../mq/client.ts'
import { newBrokerCluster } from '../mq/cluster-broker.ts'
import { buildRelease, CURRENT, commandOf, importFrom } from './released-build.js'
import { spawnServer } from './server-process.js'

const RELEASED = await buildRelease('0733f47')

it('a released cluster in which a founder was replaced gains the broker by a rolling upgrade', async () => {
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

  await Promise.all([0, 1, 2].map((at) => start(RELEASED, at, [0, 1, 2])))
  const members = [0, 1, 3]
  const joined = start(RELEASED, 3, members)
  await expect.poll(() => report(3)).toBeDefined()
  await cluster(CURRENT, 'add', addresses[3])
  await joined
  await cluster(RELEASED, 'remove', (await report(2)).nodeId)
  await servers[2].stop()

  for (const at of members) {
    if (at === 3) await expect(Client.open(ports[0])).rejects.toThrow(`waiting for ${addresses[3]}`)
    expect(await servers[at].stop()).toBe(0)
    await start(CURRENT, at, members)
  }

  const url = `fenbu://${members.map((at) => addresses[at]).join()}`
  const mq = (await importFrom(RELEASED, 'fenbu/mq')).connect(url)
  onTestFinished(() => mq.close())
  await mq.queue('orders').send('after the upgrade', { timeoutMs: 60_000 })
  const groupAt = async (at) => (await report(at)).groups.find(({ name }) => name === 'mq')
  await expect
    .poll(async () => (await groupAt(3))?.voters.map(({ address }) => address).sort())
    .toEqual(members.map((at) => addresses[at]).sort())
  expect((await cluster(RELEASED, 'status')).stdout).toMatch(/leads .*mq/)

  // A server of the release could never vote in the broker's group.
  start(RELEASED, 4, [0, 4]).catch(() => undefined)
  await expect.poll(() => report(4)).toBeDefined()
  await expect(cluster(CURRENT, 'add', addresses[4])).rejects.toThrow("cannot run the cluster's group")

  const { leader } = await groupAt(0)
  for (const at of members) if ((await report(at)).nodeId === leader) await servers[at].stop('SIGKILL')
  expect(await new Promise((resolve, reject) => mq.queue('orders').consume(resolve).catch(reject))).toBe(
    'after the upgrade',
  )
})

it('a member that is limited to coordination holds the broker back like a released one', async () => {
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
