import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { message, RawClient } from '../../../bench/mq/raw-client.js'
import { connect } from '../../../src/coordination/index.ts'
import { ClusterProcesses } from '../cluster/processes/cluster-processes.ts'
import { loopbackHosts } from '../cluster/processes/hosts.ts'

const MESSAGES = Number(process.env['FENBU_MESSAGES'] ?? 1_000_000)
const BODY_BYTES = 1024
const PER_WRITE = 50
const WINDOW = 5_000
/** Time limit for copying or consuming the whole backlog. */
const BACKLOG_MS = 600_000
/** Half of the default backlog. */
const RESIDENT_BYTES_MAX = 512 * 2 ** 20

test(`a member that missed ${MESSAGES} messages catches up in bounded memory, with no election and no session expiry`, async () => {
  const hosts = await loopbackHosts(3)
  const cluster = await ClusterProcesses.start(hosts)
  onTestFinished(() => cluster.close())
  const portOf = (member) => Number(hosts.addresses[member].split(':')[1])
  const leader = await cluster.leader('mq')
  const lagging = (leader + 1) % 3
  const { nodeId } = await cluster.report(lagging)
  await cluster.kill(lagging)
  const tree = connect(`fenbu://${hosts.addresses[leader]}`, { sessionTimeoutMs: 10_000 })
  onTestFinished(() => tree.close())
  await tree.create('/alive', new Uint8Array(0), { mode: 'ephemeral', timeoutMs: 60_000 })
  const session = tree.session.id
  const groups = async () => (await cluster.report(leader)).groups
  const isLed = (group) => group.leader !== undefined && group.leader !== nodeId
  await expect.poll(async () => (await groups()).every(isLed)).toBe(true)
  const epochs = async () => (await groups()).map(({ name, epoch }) => `${name} ${epoch}`)
  const publisher = await RawClient.open(portOf(leader))
  onTestFinished(() => publisher.end())
  await publisher.declare('backlog', true)
  await publisher.confirm()
  const some = Buffer.concat(Array(PER_WRITE).fill(message('backlog', Buffer.alloc(BODY_BYTES, 0x61), true)))
  const before = await epochs()

  let published = 0
  publisher.onProgress = () => {
    for (; published < MESSAGES && published - publisher.confirmed < WINDOW; published += PER_WRITE)
      publisher.write(some)
  }
  publisher.onProgress()
  // An election closes the publisher's connection.
  for (let confirmed = 0; confirmed < MESSAGES; confirmed = publisher.confirmed)
    await expect.poll(() => publisher.confirmed, { interval: 200 }).toBeGreaterThan(confirmed)
  publisher.end()
  const { commitIndex } = await cluster.group(leader, 'mq')
  // The member is ready only when it has copied the backlog.
  await cluster.start(lagging, BACKLOG_MS)
  await expect
    .poll(async () => (await cluster.group(lagging, 'mq'))?.appliedIndex, {
      timeout: BACKLOG_MS,
      interval: 200,
    })
    .toBeGreaterThanOrEqual(commitIndex)
  expect(await epochs()).toEqual(before)
  expect(tree.session.id).toBe(session)
  expect(await tree.exists('/alive', { timeoutMs: 60_000 })).toBeDefined()
  const peaks = [0, 1, 2].map(
    (member) =>
      1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${cluster.pid(member)}/status`, 'utf8'))[1]),
  )
  console.log(`peak resident MiB: ${peaks.map((bytes) => bytes >> 20)}; leader ${leader}, lagging ${lagging}`)
  expect(Math.max(...peaks)).toBeLessThan(RESIDENT_BYTES_MAX)

  await cluster.ask(lagging, { ask: 'transfer', node: nodeId })
  const consumer = await RawClient.open(portOf(lagging))
  onTestFinished(() => consumer.end())
  await consumer.consume('backlog', 1_000, PER_WRITE)
  await expect.poll(() => consumer.delivered, { timeout: BACKLOG_MS, interval: 200 }).toBe(MESSAGES)
}, 1_800_000)
