import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  createRpcClient,
  defineService,
  HEALTH_SERVICE,
  type HealthService,
  REFLECTION_SERVICE,
  type ReflectionService,
  type RpcServer,
  type RpcServerOptions,
} from '../../src/rpc/index.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const order = defineService('order', {
  version: '1.2.0',
  methods: {
    buy: { input: [z.string(), z.number().optional()], output: z.object({ id: z.string() }) },
    find: { input: [z.string()], output: z.string(), idempotent: true },
    watch: { input: [z.string()], stream: z.string() },
  },
})

describe('the health of a server', () => {
  it('is asked of every server, for all of it and for single services', async () => {
    const { server, health } = await asked()
    expect(await health.check()).toBe('serving')
    expect(await health.check('order')).toBe('unknown')
    const handle = await server.provide('order', { buy: () => 1 })
    expect(await health.check('order')).toBe('serving')
    await handle.withdraw()
    expect(await health.check('order')).toBe('unknown')
  })

  it('is watched: each change once, until the server drains, which no watch holds up', async () => {
    const { server, health } = await asked()
    const seen: string[] = []
    const first = gate()
    const watched = (async () => {
      for await (const status of health.watch('order')) {
        seen.push(status)
        first.open()
      }
    })()
    await first.opened
    const handle = await server.provide('order', { buy: () => 1 })
    await server.provide('other', { buy: () => 1 })
    await expect.poll(() => seen.length).toBe(2)
    await handle.withdraw()
    await expect.poll(() => seen.length).toBe(3)
    await server.provide('order', { buy: () => 1 })
    await expect.poll(() => seen.length).toBe(4)
    await server.drain()
    await watched
    expect(seen).toEqual(['unknown', 'serving', 'unknown', 'serving', 'draining'])
  })

  it('reports draining while the registry update is still pending', async () => {
    const registry = new MemoryRegistry()
    const told = gate()
    const register = registry.register.bind(registry)
    registry.register = async (description) => {
      const registration = await register(description)
      return { ...registration, update: () => told.opened, deregister: () => registration.deregister() }
    }
    const server = await serve(registry)
    await server.provide('order', { buy: () => 1 })
    const { health } = ask(server)
    const drained = server.drain()
    expect(await health.check('order')).toBe('draining')
    told.open()
    await drained
  })

  it('ends with its caller', async () => {
    const { server, health } = await asked()
    for await (const status of health.watch()) {
      expect(status).toBe('serving')
      break
    }
    await expect.poll(() => server.inFlight).toBe(0)
  })
})

describe('what a server provides', () => {
  it('is described with kinds, idempotence and schemas', async () => {
    const { server, reflection } = await asked()
    await server.provide(order, {
      buy: () => ({ id: 'o-1' }),
      find: () => 'o-1',
      async *watch() {},
    })
    await server.provide('plain', { get: () => 1, async *list() {} }, { group: 'blue', idempotent: ['get'] })
    expect((await reflection.services()).map(({ service }) => service)).toEqual(['order', 'plain'])
    const [described] = await reflection.describe('order')
    expect(described).toMatchObject({
      service: 'order',
      version: '1.2.0',
      group: 'default',
      methods: [
        { name: 'buy', kind: 'value', idempotent: false, input: [{ jsonSchema: { type: 'string' } }, {}] },
        { name: 'find', kind: 'value', idempotent: true },
        { name: 'watch', kind: 'stream', idempotent: false },
      ],
    })
    expect(await reflection.describe('plain')).toEqual([
      {
        service: 'plain',
        group: 'blue',
        version: '1.0.0',
        methods: [
          { name: 'get', kind: 'unknown', idempotent: true },
          { name: 'list', kind: 'stream', idempotent: false },
        ],
      },
    ])
    await expect(reflection.describe('stock')).rejects.toMatchObject({
      code: 'RPC_NO_SUCH_SERVICE',
      outcome: 'not-executed',
    })
  })

  it('is not described with reflection: false', async () => {
    const { health, reflection } = await asked({ reflection: false })
    expect(await health.check()).toBe('serving')
    await expect(reflection.services()).rejects.toMatchObject({ code: 'RPC_NO_SUCH_SERVICE' })
  })

  it('is described only to authorized callers', async () => {
    const authorize = ({ service }: { service: string }): boolean => service === HEALTH_SERVICE
    const { health, reflection } = await asked({ authorize })
    expect(await health.check()).toBe('serving')
    await expect(reflection.services()).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
  })

  it('never has a name of the built-in services', async () => {
    const server = await serve(undefined)
    for (const name of [HEALTH_SERVICE, 'fenbu.Orders'])
      await expect(server.provide(name, { check: () => 'serving' })).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
    await expect(
      server.provide(defineService('fenbu.Orders', { version: '1.0.0', methods: { a: {} } }), { a() {} }),
    ).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })

  it('refuses a name that is no text', async () => {
    const server = await serve(undefined)
    const client = callFrom(registryOf(server))
    await expect(client.invoke(HEALTH_SERVICE, 'check', [7])).rejects.toMatchObject({
      code: 'RPC_INPUT_INVALID',
      outcome: 'not-executed',
    })
  })
})

async function asked(options: RpcServerOptions = {}) {
  const server = await serve(undefined, options)
  return { server, ...ask(server) }
}

function ask(server: RpcServer) {
  const client = createRpcClient({ registry: registryOf(server), timeoutMs: 10_000 })
  atEnd(() => client.close())
  return {
    health: client.service<HealthService>(HEALTH_SERVICE),
    reflection: client.service<ReflectionService>(REFLECTION_SERVICE),
  }
}

function registryOf({ address }: RpcServer): MemoryRegistry {
  const registry = new MemoryRegistry()
  registry.list(HEALTH_SERVICE, address)
  registry.list(REFLECTION_SERVICE, address)
  return registry
}
