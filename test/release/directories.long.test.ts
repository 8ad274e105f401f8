import { join } from 'node:path'
import { describe, it } from 'vitest'
import { connect as connectTree } from '../../src/coordination/index.ts'
import { connect } from '../../src/index.ts'
import { connect as connectMap } from '../../src/kv/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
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
    await reservePorts(CLUSTER_PORTS, { expect, onTestFinished })
    const { directory, expected } = await unpack(release, 'cluster', onTestFinished)
    const cluster = { members: CLUSTER_MEMBERS.split(',') }
    await Promise.all(
      CLUSTER_PORTS.map(async (port) => {
        const server = await startServer({ port, data: join(directory, `${port}`), cluster })
        onTestFinished(() => server.close())
      }),
    )
    // This node is computed from the members, not stored. The release left it empty.
    const tree = { ...expected.tree, '/zookeeper/config': expect.anything() }
    for (const member of cluster.members) {
      expect(await treeAt(`zookeeper://${member}`)).toEqual(tree)
      const map = connectMap(`fenbu://${member}`, { timeoutMs: 60_000 })
      onTestFinished(() => map.close())
      for (const [key, entry] of Object.entries(expected.entries)) {
        const { value, version } = await map.get(key)
        expect({ value: new TextDecoder().decode(value), version }).toEqual(entry)
      }
    }
    await expectCoordination(`zookeeper://${CLUSTER_MEMBERS}`, { ...expected, tree }, expect)
  })

  it('opens whole: the registry cache, while the registry is down', async ({ expect, onTestFinished }) => {
    const { directory, expected } = await unpack(release, 'registry-cache', onTestFinished)
    const options = { app: 'gateway', cacheFolder: directory, cachePatienceMs: 1 }
    const registry = await openRegistry(`fenbu://127.0.0.1:${REGISTRY_PORT}`, options)
    onTestFinished(() => registry.close())
    expect(registry.status().cache).toBe('filled')
    expect(await registry.watch('order').ready()).toMatchObject({
      source: 'cached',
      instances: expected.instances,
    })
  })
})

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
