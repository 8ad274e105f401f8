import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { node } from '../../dal/commands.ts'
import { commandOf } from '../released-build.js'
import {
  BOTH_WAYS,
  connect,
  load,
  PACKAGES,
  SLOW_MS,
  server,
  startReleasedCluster,
  temporaryDirectory,
  VERSIONS,
} from './versions.ts'

const command = (version, ...args) => node([commandOf(PACKAGES[version]), ...args])
const bytes = (text) => new TextEncoder().encode(text)

it.each(['raft', 'zab', 'paxos'])(
  'upgrades a %s cluster one server at a time, and loses no acknowledged write, session or lock',
  async (consensus) => {
    const { addresses, upgrade } = await startReleasedCluster(['--consensus', consensus])
    const members = addresses.join()
    const tree = await connect('released', 'fenbu/coordination', `zookeeper://${members}`, {
      sessionTimeoutMs: 40_000,
    })
    await tree.create('/ephemeral', bytes(''), { mode: 'ephemeral' })
    const locks = await connect('released', 'fenbu/lock', `zookeeper://${members}`, { ttlMs: 40_000 })
    const lease = await locks.lock('held', { timeoutMs: SLOW_MS })

    const acknowledged = { released: [], current: [] }
    let isWriting = true
    const writers = Object.keys(acknowledged).map(async (version) => {
      const map = await connect(version, 'fenbu/kv', `fenbu://${members}`)
      const nodes = await connect(version, 'fenbu/coordination', `zookeeper://${members}`, {
        sessionTimeoutMs: 40_000,
      })
      for (let number = 0; isWriting; number++) {
        const name = `${version}-${number}`
        const results = await Promise.allSettled([
          map.put(name, bytes(name)),
          nodes.create(`/${name}`, bytes(name)),
        ])
        // A write may fail while its server stops.
        if (results.every(({ status }) => status === 'fulfilled')) acknowledged[version].push(name)
        // Closed clients fail without any I/O, which would keep the event loop from ending a failed test.
        await setImmediate()
      }
    })
    onTestFinished(() => {
      isWriting = false
    })
    async function moreWrites() {
      const lists = Object.values(acknowledged)
      const before = lists.map(({ length }) => length)
      await expect.poll(() => lists.every(({ length }, at) => length >= before[at] + 20)).toBe(true)
    }

    for (const [at, version] of ['released', 'current', 'released'].entries()) {
      const checkStop = async (address) =>
        (await command(version, 'cluster', 'check-stop', address, '--url', `fenbu://${address}`)).code
      await moreWrites()
      await expect.poll(() => checkStop(addresses[at]), { timeout: SLOW_MS }).toBe(0)
      await upgrade(at, async () => {
        expect(await checkStop(addresses[(at + 1) % 3])).toBe(1)
        // For the second server, the quorum now consists of one server of each version.
        await moreWrites()
      })
    }
    await moreWrites()
    isWriting = false
    await Promise.all(writers)

    expect(lease.isHeld()).toBe(true)
    const names = Object.values(acknowledged).flat()
    for (const address of addresses) {
      const nodes = await connect('current', 'fenbu/coordination', `zookeeper://${address}`)
      await nodes.sync('/')
      const children = new Set((await nodes.children('/')).children)
      expect(['ephemeral', ...names].filter((name) => !children.has(name))).toEqual([])
      const map = await connect('current', 'fenbu/kv', `fenbu://${address}`)
      for (let from = 0; from < names.length; from += 100) {
        const batch = names.slice(from, from + 100)
        const entries = await Promise.all(batch.map((name) => map.get(name)))
        expect(entries.map((entry) => new TextDecoder().decode(entry?.value))).toEqual(batch)
      }
    }
  },
)

it('a cluster replicates its data sets through its upgrade, and serves the clients of both versions', async () => {
  const { addresses, upgrade } = await startReleasedCluster()
  async function onEveryMember(work) {
    for (const version of VERSIONS)
      for (const address of addresses) {
        const { connectDataSets } = await load(version, 'fenbu/kv')
        await using data = connectDataSets(`fenbu://${address}`, { timeoutMs: SLOW_MS })
        await work(data.open('balances'), data.open('visitors', { consistency: 'ap', type: 'counter' }))
      }
  }

  let writes = 0
  async function writeAndRead() {
    await onEveryMember(async (balances, visitors) => {
      // The linearizable read waits for a leader, so the write does not meet an election.
      expect((await balances.get('alice'))?.value ?? 0).toBe(writes)
      await balances.put('alice', ++writes)
      await visitors.increment()
    })
    await onEveryMember((_, visitors) => expect.poll(() => visitors.get()).toBe(writes))
  }
  await writeAndRead()
  for (const at of addresses.keys()) {
    await upgrade(at)
    await writeAndRead()
  }
})

it.each(BOTH_WAYS)(
  'the %s command backs up a %s server, and restores it for that version',
  async (tool, version) => {
    const url = await server(version).ready
    await (await connect(version, 'fenbu/coordination', url)).create('/orders', bytes('订单'))
    const directory = temporaryDirectory()
    const [backup, data, ledger] = ['backup', 'data', 'ledger'].map((name) => join(directory, name))
    expect(await command(tool, 'backup', backup, '--url', url)).toMatchObject({ code: 0 })
    expect(
      await command(tool, 'restore', backup, '--data', data, '--ledger', ledger, '--new-ledger'),
    ).toMatchObject({ code: 0 })

    const tree = await connect(
      version,
      'fenbu/coordination',
      await server(version, ['--port', '0', '--data', data]).ready,
    )
    expect(new TextDecoder().decode((await tree.get('/orders')).data)).toBe('订单')
  },
)
