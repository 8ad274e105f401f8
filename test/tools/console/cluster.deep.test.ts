// The Cluster page beside `fenbu cluster check-stop`, and on servers of the latest release.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { ClusterNode } from '../../../src/server/cluster/peers/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { ClusterMonitor } from '../../../src/tools/inspect/cluster/index.ts'
import { buildRelease, LATEST_RELEASE } from '../../release/released-build.js'
import { startReleasedCluster } from '../../release/rolling/versions.ts'
import { spawnServer } from '../../release/server-process.js'
import { startBrokerCluster } from '../../server/broker/cluster-broker.ts'
import { EXIT, fenbu } from '../cli/command-line.ts'
import { startConsole } from './client.ts'

it('agrees with check-stop while a member lags or is down', async () => {
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const { addresses } = cluster
  const monitor = new ClusterMonitor()
  const onPage = async () => {
    const { members } = await monitor.read(addresses, { credentials: {}, timeoutMs: 60_000 })
    return addresses.map((address) => members.find((member) => member.address === address).canStop)
  }
  const expectSafe = async (expected) => {
    expect(await onPage()).toEqual(expected)
    for (const [at, address] of addresses.entries()) {
      const { exitCode } = await fenbu('cluster', 'check-stop', address, '--url', `fenbu://${addresses[0]}`)
      expect(exitCode).toBe(expected[at] ? EXIT.OK : EXIT.FAILED)
    }
  }
  await expect.poll(onPage).toEqual([true, true, true])

  // The reports of a busy cluster: one entry each ms, which the last member applies late.
  let [lagMs, skippedMs] = [700, 0]
  const { report } = ClusterNode.prototype
  const spy = vi.spyOn(ClusterNode.prototype, 'report').mockImplementation(function () {
    const real = report.call(this)
    const commitIndex = Math.floor(performance.now()) + skippedMs + 1e6
    const appliedIndex = commitIndex - (real.address === addresses[2] ? lagMs : 0)
    return { ...real, groups: real.groups.map((group) => ({ ...group, commitIndex, appliedIndex })) }
  })
  onTestFinished(() => spy.mockRestore())
  await onPage()
  await expectSafe([true, true, true])
  await onPage()
  // The member has applied all that the previous poll saw, and still lags.
  ;[lagMs, skippedMs] = [60_000, 120_000]
  await expectSafe([false, false, true])
  spy.mockRestore()

  await cluster.stopMember(2)
  await expect.poll(onPage).toEqual([false, false, true])
  await expectSafe([false, false, true])
})

it('asks for --management if the main port of a server does not serve that API', async () => {
  // With a secret and no users of the broker, the API would admit `guest`.
  await using server = await startServer({
    temporary: true,
    port: 0,
    managementPort: 0,
    adminSecret: 'x'.repeat(32),
  })
  const managementProblems = async (...flags) => {
    const page = await startConsole(['--url', server.url, ...flags])
    return (await page.problems()).filter(({ source }) => source === 'management')
  }
  expect(await managementProblems()).toMatchObject([
    { failure: { message: expect.stringContaining('start it with --management PORT') } },
  ])
  expect(
    await managementProblems('--management', `http://guest:guest@127.0.0.1:${server.managementPort}`),
  ).toEqual([])
})

it(`shows a standalone server of ${LATEST_RELEASE}, and its end`, async () => {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-console-'))
  const server = spawnServer(await buildRelease(LATEST_RELEASE), ['--port', '0', '--data', data])
  onTestFinished(() => server.stop('SIGKILL').then(() => rm(data, { recursive: true })))
  const page = await startConsole(['--url', await server.ready])
  expect(await page.view('cluster')).toMatchObject({
    kind: 'standalone',
    members: [{ isReachable: true, canStop: false }],
  })
  expect(await page.problems()).toEqual([])
  await server.stop()
  await expect.poll(() => page.view('cluster')).toMatchObject({ source: 'cluster' })
})

it(`shows a cluster of ${LATEST_RELEASE} with the disk of each member, also during its upgrade`, async () => {
  const { addresses, upgrade } = await startReleasedCluster()
  const page = await startConsole(['--url', `fenbu://${addresses.join()}`])
  const members = async () =>
    (await page.view('cluster')).members
      ?.map(({ address, canStop, disk }) => [address, canStop, !!disk])
      .sort()
  const expectHealthy = async () => {
    await expect.poll(members).toEqual(addresses.map((address) => [address, true, true]).sort())
    await expect.poll(page.problems).toEqual([])
  }
  await expectHealthy()
  await upgrade(1)
  await expectHealthy()
})
