// A closed watch leaves nothing on the server, and takes nothing from the other users of its connection.
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/coordination/internal.ts'
import { rulePaths } from '../../src/governance/rules/rule-paths.ts'
import { rulesFromTree } from '../../src/governance/rules/tree-rules.ts'
import { providerPath, providersPath } from '../../src/registry/core/index.ts'
import { TreeReader } from '../../src/registry/foreign/tree-reader.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { startServer } from '../../src/server/index.ts'

let server: Awaited<ReturnType<typeof startServer>>
beforeAll(async () => {
  server = await startServer({ port: 0, temporary: true, only: ['coordination'] })
})
afterAll(() => server.close())

function kept(closable) {
  onTestFinished(() => closable.close())
  return closable
}

async function setUp(options) {
  const client = kept(connect(server.url, options))
  await client.ready()
  const provider = kept(await openRegistry(server.url, { cacheFolder: false }))
  return {
    client,
    register: (service, port = 7001) => provider.register({ service, host: '127.0.0.1', port }),
    consumer: async () => kept(await openRegistry(server.url, { cacheFolder: false, coordination: client })),
    removed: (path) =>
      expect.poll(() => client.isWatched(path), { timeout: 10_000, interval: 5 }).toBe(false),
  }
}

it('removes the watches on the list, on each record, and on a service without providers', async () => {
  const { client, register, consumer, removed } = await setUp()
  const { instance } = await register('order')
  const registry = await consumer()
  const watches = [registry.watch('order'), registry.watch('missing')]
  await Promise.all(watches.map((watch) => watch.ready()))
  const paths = [
    providersPath('fenbu', 'order'),
    providerPath('fenbu', 'order', instance.id),
    providersPath('fenbu', 'missing'),
  ]
  for (const path of paths) expect(await client.isWatched(path)).toBe(true)

  for (const watch of watches) watch.close()
  for (const path of paths) await removed(path)
})

it('keeps the watch of another registry on the same connection', async () => {
  const { register, consumer } = await setUp()
  const [closed, open] = [(await consumer()).watch('stock'), (await consumer()).watch('stock')]
  await Promise.all([closed.ready(), open.ready()])
  closed.close()

  await register('stock')
  await expect.poll(async () => (await open.ready()).instances, { timeout: 10_000 }).toHaveLength(1)
})

it('keeps the watch of a read that was in flight during the removal', async () => {
  const { client } = await setUp()
  const [closed, open] = [vi.fn(), vi.fn()]
  await client.exists('/in-flight', { watch: closed })
  const read = client.exists('/in-flight', { watch: open })
  client.removeWatchListener(closed)
  await read

  await client.create('/in-flight', new Uint8Array())
  await expect.poll(() => open.mock.calls, { timeout: 10_000 }).toHaveLength(1)
  expect(closed).not.toHaveBeenCalled()
})

it('removes the watch of a read that was aborted in flight', async () => {
  const { client, removed } = await setUp()
  const controller = new AbortController()
  const read = client.exists('/aborted', { watch: () => {}, signal: controller.signal })
  controller.abort(new Error('closed'))
  await expect(read).rejects.toThrow('closed')
  await removed('/aborted')
})

it('removes more watches than maxCalls without failing other calls', async () => {
  const { client, removed } = await setUp({ maxCalls: 4 })
  const paths = Array.from({ length: 20 }, (_, index) => `/many${index}`)
  const watch = () => {}
  for (const path of paths) await client.exists(path, { watch })

  client.removeWatchListener(watch)
  await client.exists('/')
  for (const path of paths) await removed(path)
})

it("removes the watches in another framework's layout", async () => {
  const { client, removed } = await setUp()
  const closing = new AbortController()
  const layout = { instances: (service, tree) => tree.children(`/${service}`) }
  const reader = new TreeReader(layout, client, 'foreign', { changed() {}, signal: closing.signal })
  await reader.read(false, closing.signal)
  expect(await client.isWatched('/foreign')).toBe(true)

  closing.abort()
  await removed('/foreign')
})

it('removes the watch of a closed rule source', async () => {
  const { client, removed } = await setUp()
  const { current } = rulePaths('test', undefined)
  const source = rulesFromTree(client)
  await expect.poll(() => client.isWatched(current), { timeout: 10_000, interval: 5 }).toBe(true)

  await source.close()
  await removed(current)
})
