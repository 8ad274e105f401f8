import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { createBackup } from '../../../src/server/index.ts'
import { startConsole } from './client.ts'
import { consoleContract } from './contract.ts'
import { diskAlarm, noQuorum, openWorld } from './situations.ts'

describe('on a fenbu server', () => {
  consoleContract('fenbu')

  it('takes the variables of connect(), and shows the disk and the last backup', async () => {
    const world = await openWorld('fenbu')
    const { urls, server, folder } = world
    const env = {
      FENBU_URL: server.url,
      FENBU_CONSOLE_LOG: urls.log,
      FENBU_CONSOLE_DATABASE: `orders=${urls.orders},stock=${urls.stock}`,
    }
    const page = await startConsole([], env)
    expect(await page.view('overview')).toMatchObject({ problems: { total: 0 }, unchecked: [] })
    const before = await page.view('cluster')
    expect(before).toMatchObject({
      kind: 'standalone',
      members: [{ canStop: false, alarms: [], disk: { freeBytes: expect.any(Number) } }],
    })
    expect(before).not.toHaveProperty('lastBackupMs')
    const { createdAt } = await createBackup(join(folder, 'backup'), {
      servers: [server.url.slice('fenbu://'.length)],
    })
    await expect.poll(() => page.view('cluster')).toMatchObject({ lastBackupMs: Date.parse(createdAt) })
    const clear = await diskAlarm(world)
    await expect
      .poll(page.problems)
      .toMatchObject([{ code: 'disk-alarm', freeBytes: 130 * 2 ** 20, link: { view: 'cluster' } }])
    await clear()
    await expect.poll(page.problems).toEqual([])
  })
})

it('shows which members can stop and a lost quorum, also after the given member has stopped', async () => {
  const world = await openWorld('cluster')
  const { addresses } = world.cluster
  const page = await startConsole(['--url', `fenbu://${addresses[2]}`, '--timeout-ms', '2000'])
  // Each state is awaited as a whole: leaders change and step down group by group.
  const cluster = async () => {
    const { members, groups } = await page.view('cluster')
    return { members: addresses.map((one) => members.find(({ address }) => address === one)), groups }
  }
  const healthy = {
    canStop: true,
    disk: expect.any(Object),
    groups: { coordination: { role: 'voter', lag: expect.any(Number) } },
  }
  await expect.poll(cluster).toMatchObject({
    members: [healthy, healthy, healthy],
    groups: expect.arrayContaining([
      expect.objectContaining({ leader: expect.toBeOneOf(addresses), reachable: 3, needed: 2 }),
    ]),
  })

  await world.cluster.stopMember(2)
  const needed = {
    canStop: false,
    atRisk: expect.arrayContaining([expect.objectContaining({ remaining: 1, needed: 2 })]),
  }
  await expect
    .poll(cluster)
    .toMatchObject({ members: [needed, needed, { isReachable: false, canStop: true }] })

  const restore = await noQuorum(world)
  await expect
    .poll(async () => (await page.problems())[0])
    .toMatchObject({
      code: 'no-quorum',
      reachable: 1,
      needed: 2,
      groups: expect.arrayContaining(['coordination']),
    })
  await restore()
  await expect.poll(page.problems).toEqual([])
})
