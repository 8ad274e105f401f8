import { describe, expect, it, onTestFinished } from 'vitest'
import { type CoordinationClient, connect } from '../../src/coordination/internal.ts'
import { coordinationError } from '../../src/protocols/zookeeper/index.ts'
import {
  type InstanceList,
  openRegistry,
  type Registry,
  type ServiceWatch,
} from '../../src/registry/index.ts'
import { startServer as startWith } from '../../src/server/index.ts'
import { startServer } from '../../src/testing/index.ts'

describe('a subscription', () => {
  it('ends an iteration whose reader stops while it waits for a change', async () => {
    const lists = (await open('static:order=127.0.0.1:7001')).watch('order')[Symbol.asyncIterator]()
    await lists.next()
    const pending = lists.next()
    await lists.return!()
    expect((await pending).done).toBe(true)
  })

  it.each(['COORDINATION_REQUEST_TIMEOUT', 'COORDINATION_TOO_MANY_IN_FLIGHT'] as const)(
    'reads a changed record again after %s on a connection that stays open',
    async (code) => {
      const { url, client } = await server()
      let failures = 0
      const shaky = withGet(client, (get) => async (path, options) => {
        if (failures > 0) {
          failures--
          throw coordinationError(code, `get ${path}: on purpose`)
        }
        return await get(path, options)
      })
      const provider = await open(url)
      const registrations = await Promise.all(
        [7001, 7002].map((port) => provider.register({ service: 'order', host: '127.0.0.1', port })),
      )
      const consumer = await openRegistry(url, { coordination: shaky, verifyMs: 60_000, coalesceMs: 10 })
      onTestFinished(() => consumer.close())
      const watch = consumer.watch('order')
      await watch.ready()
      failures = 2
      await registrations[0]!.update({ weight: 0 })
      await until(watch, ({ instances }) => instances.some(({ weight }) => weight === 0))
      expect(failures).toBe(0)
      expect(consumer.status().problem).toBeUndefined()
    },
  )

  it('finds the instances among more invalid records than a client may watch, and sees their changes', async () => {
    const coordination = { maxWatchBytes: 300_000 }
    const running = await startWith({ temporary: true, port: 0, only: ['coordination'], coordination })
    onTestFinished(() => running.close())
    const tree = connect(running.url)
    onTestFinished(() => tree.close())
    const provider = await open(running.url)
    const registration = await provider.register({ service: 'order', host: '127.0.0.1', port: 7001 })
    const data = new TextEncoder().encode('{"no": "instance"}')
    const bogus = (_: unknown, i: number) =>
      ({ type: 'create', path: `/fenbu/services/order/providers/${i}`, data }) as const
    await tree.multi(Array.from({ length: 1_500 }, bogus))
    const watch = (await open(running.url)).watch('order')
    expect((await watch.ready({ timeoutMs: 30_000 })).instances).toMatchObject([{ port: 7001 }])
    await registration.update({ weight: 0 })
    await until(watch, ({ instances }) => instances[0]?.weight === 0)
  })
})

async function server(): Promise<{ readonly url: string; readonly client: CoordinationClient }> {
  const running = await startServer({ only: ['coordination'] })
  onTestFinished(() => running.close())
  const client = connect(running.url)
  onTestFinished(() => client.close())
  return { url: running.url, client }
}

async function open(url: string): Promise<Registry> {
  const registry = await openRegistry(url, { verifyMs: 60_000 })
  onTestFinished(() => registry.close())
  return registry
}

/** The same client with another `get`. */
function withGet(
  client: CoordinationClient,
  change: (get: CoordinationClient['get']) => CoordinationClient['get'],
): CoordinationClient {
  const get = change(client.get.bind(client))
  return new Proxy(client, {
    get(target, name) {
      if (name === 'get') return get
      const value: unknown = Reflect.get(target, name, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

async function until(watch: ServiceWatch, look: (list: InstanceList) => boolean): Promise<void> {
  for await (const list of watch) if (look(list)) return
}
