import { join } from 'node:path'
import { describe, it } from 'vitest'
import { connect as connectTree } from '../../src/coordination/index.ts'
import { connect } from '../../src/index.ts'
import { connect as connectMap } from '../../src/kv/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { askServer } from '../../src/server/cluster/peers/index.ts'
import { startServer } from '../../src/server/index.ts'
import { reservePorts, unpack } from './fixture-directory.ts'
import { RELEASES } from './released-build.js'
import { CLUSTER_MEMBERS, CLUSTER_PORTS, REGISTRY_PORT, readTree } from './stored-state.js'

// Concurrent, because the lock of the killed server names another machine and is taken over only after 5 s.
describe.concurrent.each(RELEASES)('what %s has written', (release) => {
  it.for([
    ['that was closed', 'standalone'],
    ['that was stopped by kill -9', 'killed'],
  ])('opens whole: the directory of a server %s', async ([, name], { expect, onTestFinished }) => {
    const { directory, expected } = await unpack(release, name, onTestFinished)
    const server = await startServer({ port: 0, data: join(directory, 'data') })
    onTestFinished(() => server.close())
    await expectCoordination(server.url, expected, expect)

    const app = await connect(server.url, { registry: { cacheFolder: false } })
    onTestFinished(() => app.close())
    // A last message shows that nothing else was stored, and that the topic's binding is there.
    await app.queue('waiting').send('last')
    await app.queue('handled').send('last')
    await app.topic('sold').publish('last')
    const inOrder = { concurrency: 1 }
    expect(await untilLast((handler) => app.queue('waiting').consume(handler, inOrder))).toEqual(
      expected.waiting,
    )
    expect(await untilLast((handler) => app.queue('handled').consume(handler, inOrder))).toEqual([])
    expect(await untilLast((handler) => app.topic('sold').subscribe('books', handler, inOrder))).toEqual([
      'published by the release',
    ])
  })

  it('opens whole: the directories of a cluster', async ({ expect, onTestFinished }) => {
    const { members, expected } = await startCluster(release, 'cluster', CLUSTER_PORTS, {
      expect,
      onTestFinished,
    })
    // This node is computed from the members, not stored. The release left it empty.
    const tree = { ...expected.tree, '/zookeeper/config': expect.anything() }
    for (const member of members) {
      expect(await treeAt(`zookeeper://${member}`)).toEqual(tree)
      const map = connectMap(`fenbu://${member}`, { timeoutMs: 60_000 })
      onTestFinished(() => map.close())
      for (const [key, entry] of Object.entries(expected.entries)) {
        const { value, version } = await map.get(key)
        expect({ value: new TextDecoder().decode(value), version }).toEqual(entry)
      }
    }
    await expectCoordination(`zookeeper://${CLUSTER_MEMBERS}`, { ...expected, tree }, expect)
    await expectLaterGroups(members, { expect })
  })

  it('opens whole: the registry cache, while the registry is down', async ({ expect, onTestFinished }) => {
    const { directory, expected } = await unpack(release, 'registry-cache', onTestFinished)
    const options = { app: 'gateway', cacheFolder: directory }
    const registry = await openRegistry(`fenbu://127.0.0.1:${REGISTRY_PORT}`, options)
    onTestFinished(() => registry.close())
    expect(registry.status().cache).toBe('filled')
    expect(await registry.watch('order').ready()).toMatchObject({
      source: 'cached',
      instances: expected.instances,
    })
  })
})

// 0.1.0 has added the member on 15464, and has removed the initial member on 15463.
it('a cluster in which an initial member was replaced gains the broker with its present members', async (context) => {
  const ports = [15_461, 15_462, 15_464]
  const { members } = await startCluster('0733f47', 'replaced-member', ports, context)
  await expectLaterGroups(members, context)
  await context.expect.poll(async () => (await votersAt(members[2])).mq).toEqual(members)
})

// The member on 15465 was killed while it copied the broker's log to the one that it was adding.
it('a member that an interrupted add has left as a learner of the broker becomes a voter', async (context) => {
  const { members } = await startCluster('cb9c403', 'interrupted-add', [15_465, 15_466], context)
  await context.expect
    .poll(async () => Object.values(await votersAt(members[0])))
    .toEqual(Array(4).fill(members))

  await using app = await connect(`fenbu://${members[1]}`, {
    timeoutMs: 60_000,
    registry: { cacheFolder: false },
  })
  await app.queue('orders').send('last', { timeoutMs: 60_000 })
  const received = await untilLast((handler) => app.queue('orders').consume(handler, { concurrency: 1 }))
  context.expect(received).toEqual(['the backlog'])
})

/** Starts the members of a fixture, whose directories are named after their ports. */
async function startCluster(release, name, ports, context) {
  await reservePorts(ports, context)
  const { directory, expected } = await unpack(release, name, context.onTestFinished)
  const members = ports.map((port) => `127.0.0.1:${port}`)
  await Promise.all(
    ports.map(async (port) => {
      const server = await startServer({ port, data: join(directory, `${port}`), cluster: { members } })
      context.onTestFinished(() => server.close())
    }),
  )
  return { members, expected }
}

/** The addresses of the voters of each group, by its name. */
async function votersAt(address) {
  const { groups } = await askServer(address, { ask: 'report' }, { timeoutMs: 60_000 })
  return Object.fromEntries(groups.map(({ name, voters }) => [name, voters.map((one) => one.address).sort()]))
}

/** The cluster has the broker and data sets, although a directory of 0.1.0 lacks their groups. */
async function expectLaterGroups(members, { expect }) {
  await using app = await connect(`fenbu://${members}`, {
    timeoutMs: 60_000,
    registry: { cacheFolder: false },
  })
  for (const message of ['first', 'last']) await app.queue('orders').send(message, { timeoutMs: 60_000 })
  const received = await untilLast((handler) => app.queue('orders').consume(handler, { concurrency: 1 }))
  // A message that was resent during an election may arrive twice.
  expect(new Set(received)).toEqual(new Set(['first']))
  expect(await app.kv('visitors', { consistency: 'ap', type: 'counter' }).increment(5)).toBe(5)
  expect(await app.kv('balances', { consistency: 'cp' }).get('alice')).toBeUndefined()
}

async function treeAt(url) {
  const client = await connectTree(url, { callTimeoutMs: 60_000 })
  try {
    await client.sync('/')
    return await readTree(client)
  } finally {
    await client.close()
  }
}

/** The tree is unchanged, and sequential names, fencing tokens and ids continue after the stored ones. */
async function expectCoordination(url, expected, expect) {
  expect(await treeAt(url)).toEqual(expected.tree)
  const app = await connect(url, { registry: { cacheFolder: false } })
  try {
    const { path } = await app.coordination.create('/orders/order-', new Uint8Array(), {
      mode: 'persistent-sequential',
    })
    expect(path).toBe('/orders/order-0000000050')
    expect((await app.lock('sku/42')).token.value).toBeGreaterThan(BigInt(expected.token))
    expect(BigInt(await app.idSources.segment('bill').take())).toBeGreaterThan(BigInt(expected.lastId))
  } finally {
    await app.close()
  }
}

/** The messages that a consumer gets before `last`. */
function untilLast(consume) {
  const messages = []
  return new Promise((resolve, reject) => {
    consume((message) => void (message === 'last' ? resolve(messages) : messages.push(message))).catch(reject)
  })
}
