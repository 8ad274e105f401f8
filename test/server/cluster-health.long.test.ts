import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { DiskThread } from '../../src/platform/host/disk/disk-thread.ts'
import { BrokerStore } from '../../src/server/broker/broker-store.ts'
import { Reconciler } from '../../src/server/cluster/peers/membership/reconciler.ts'
import { freePort } from '../free-port.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { type BrokerCluster, startBrokerCluster } from './broker/cluster-broker.ts'

const PATIENT = { timeout: 60_000 }

let cluster: BrokerCluster
beforeAll(async () => {
  cluster = await startBrokerCluster({ monitoringPort: 0, managementPort: 0 })
})
afterAll(() => cluster.stop())

const readiness = async (member) =>
  (await fetch(`http://127.0.0.1:${cluster.servers[member].monitoringPort}/readyz`)).text()

it('a follower that is low on disk space blocks publishers, unless it is down', async () => {
  const follower = ((await cluster.leader()) + 1) % 3
  const other = (follower + 1) % 3
  const { run } = DiskThread.prototype
  const spy = vi.spyOn(DiskThread.prototype, 'run').mockImplementation(function (name, ...args) {
    // Below the reserve of the broker, and enough for the log.
    const isSmall = name === 'freeBytes' && args[0].startsWith(join(cluster.folder, `${follower}`))
    return isSmall ? Promise.resolve(130 * 2 ** 20) : run.call(this, name, ...args)
  })
  onTestFinished(() => spy.mockRestore())
  const alarms = async () => {
    const url = `http://127.0.0.1:${cluster.servers[other].managementPort}/api/health/checks/alarms`
    return await (await fetch(url, { headers: { authorization: `Basic ${btoa('guest:guest')}` } })).json()
  }
  await expect.poll(alarms, PATIENT).toMatchObject({ alarms: [{ resource: 'disk' }] })
  await expect.poll(() => readiness(other), PATIENT).toBe('ok\n')
  const app = await connect(`fenbu://${cluster.addresses[other]}`, {
    name: 'test',
    timeoutMs: PATIENT.timeout,
    registry: { cacheFolder: false },
  })
  onTestFinished(() => app.close())
  const sent = app.queue('orders').send('order', { timeoutMs: 3 * PATIENT.timeout })
  await expect.poll(() => app.status.mq, PATIENT).toMatchObject({ state: 'blocked' })
  await (await app.lock('ledger')).close()
  await cluster.stopMember(follower)
  await expect.poll(alarms, PATIENT).toEqual({ status: 'ok' })
  await sent
  spy.mockRestore()
  await cluster.startMember(follower)
})

const command = (member, ...args) =>
  fenbu('cluster', ...args, '--url', cluster.addresses[member], '--timeout-ms', `${PATIENT.timeout}`)

it('a restarted member is ready, and lets the next one stop, only when it has caught up in the broker', async () => {
  await cluster.stopMember(2)
  expect(await command(0, 'check-stop', cluster.addresses[1])).toMatchObject({
    exitCode: 1,
    stdout: expect.stringContaining(`mq\t1\t2\t${cluster.addresses[2]} does not respond`),
    stderr: expect.stringContaining('CLI_QUORUM_AT_RISK'),
  })
  const status = async () => (await command(0, 'status')).stdout
  const row = (member, cell) => new RegExp(`\t${cluster.addresses[member]}\t.*(\t${cell}){4}`)
  await expect.poll(status, PATIENT).toMatch(row(1, '\\w+, lag \\d+'))
  await expect.poll(status, PATIENT).toMatch(row(2, 'voter, lag unknown'))
  expect((await command(0, 'check-stop', 'nobody')).exitCode).toBe(2)

  let release = () => undefined
  const released = new Promise((resolve) => {
    release = resolve
  })
  const { openReplica } = BrokerStore.prototype
  const spy = vi.spyOn(BrokerStore.prototype, 'openReplica').mockImplementation(async function (replication) {
    const replica = await openReplica.call(this, replication)
    const barrier = replica.readBarrier.bind(replica)
    return Object.assign(replica, { readBarrier: () => released.then(barrier) })
  })
  onTestFinished(() => spy.mockRestore())
  onTestFinished(release)
  const monitoringPort = await freePort()
  const starting = cluster.startMember(2, { monitoringPort })
  await expect
    .poll(async () => (await fetch(`http://127.0.0.1:${monitoringPort}/readyz`)).text(), PATIENT)
    .toBe('starting: the server is starting\nlag: this server has not caught up in mq\n')
  release()
  await starting
  await expect.poll(() => readiness(2), PATIENT).toBe('ok\n')
  await expect
    .poll(() => command(0, 'check-stop', cluster.addresses[1]), PATIENT)
    .toMatchObject({ exitCode: 0 })
})

it('an add, a move and a removal are completed although the server that began them stops', async () => {
  /** The voters of each group, or a note that it has other members too. */
  const voters = async (member) =>
    (await cluster.ask(member, { ask: 'report' })).groups.map(({ voters, outgoing, learners }) =>
      outgoing.length + learners.length > 0 ? 'changing' : voters.map(({ address }) => address).sort(),
    )
  const expectVoters = (...members) =>
    expect
      .poll(() => voters(1), PATIENT)
      .toEqual(Array(4).fill(members.map((member) => cluster.addresses[member]).sort()))
  /** Lets member 0 store the request and nothing more, and then restarts it. */
  async function interrupt(request) {
    const spy = vi.spyOn(Reconciler.prototype, 'step')
    onTestFinished(() => spy.mockRestore())
    spy.mockResolvedValue('busy')
    const first = async () => (await cluster.ask(1, { ask: 'report' })).groups[0]
    const configuration = ({ voters, learners }) => JSON.stringify([voters, learners])
    const before = configuration(await first())
    await expect.poll(() => cluster.ask(3, { ask: 'report' }), PATIENT).toBeDefined()
    let refusal: string | undefined
    const asking = cluster.ask(0, request).catch((error) => {
      refusal = String(error)
      return 'failed'
    })
    await expect.poll(async () => refusal ?? configuration(await first()), PATIENT).not.toBe(before)
    expect(refusal).toBeUndefined()
    await cluster.stopMember(0)
    expect(await asking).toBe('failed')
    await cluster.startMember(0)
    spy.mockRestore()
  }

  cluster.addresses.push(`127.0.0.1:${await freePort()}`)
  const joining = cluster.startMember(3)
  await interrupt({ ask: 'add', address: cluster.addresses[3] })
  await joining
  await expectVoters(0, 1, 2, 3)

  await cluster.stopMember(3)
  cluster.addresses[3] = `127.0.0.1:${await freePort()}`
  const moving = cluster.startMember(3)
  await interrupt({ ask: 'move', address: cluster.addresses[3] })
  await moving
  await expectVoters(0, 1, 2, 3)

  // It leads every group, and cannot take part in the rest once it has left the first.
  await cluster.transferTo(3)
  await interrupt({ ask: 'remove', node: cluster.servers[3].identity.nodeId })
  await expectVoters(0, 1, 2)
}, 240_000)
