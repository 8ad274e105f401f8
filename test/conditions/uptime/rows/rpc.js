import assert from 'node:assert/strict'
import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer, currentCall } from 'fenbu/rpc'
import { closing, forEach, until } from '../../cell.js'
import { PROTOCOLS, SERVICE, serve } from '../../setups/rpc.js'
import { onEach } from '../engines.js'
import { decline, ignore } from '../setups.js'

const LOCAL = { host: '127.0.0.1', port: 0 }
const ANY = { version: '*', timeoutMs: 30_000 }
/** Node's idle timer keeps a closed HTTP/2 session for `keepAliveMs`. */
const HTTP2_SESSION_BYTES = 5_000
const METHODS = {
  run(name) {
    currentCall().signal.addEventListener('abort', ignore)
    return name
  },
  fail: decline,
  async *list(back) {
    yield await back()
    yield 2
  },
}

async function registryOf(network, { port }) {
  const { host } = new URL(await network.to(`tcp://127.0.0.1:${port}`))
  return closing(await openRegistry(`static:${SERVICE}=${host}`))
}

/** A row whose `run` also gets a client, its proxy and the server. */
const calling = (run, { protocol, provide, ...row } = {}) => ({
  ...row,
  async open(_url, network) {
    const { server } = await serve(METHODS, { protocol, provide })
    const create = protocol === 'Dubbo' ? (await import('fenbu/dubbo')).createDubboClient : createRpcClient
    const registry = await registryOf(network, server.address)
    const client = closing(create({ registry }))
    const parts = {
      server,
      client,
      proxy: client.service(SERVICE, ANY),
      newClient: () => create({ registry }),
    }
    return {
      run: (name, signal) => run(parts, name, signal),
      metrics: () => [...client.metrics(), ...server.metrics()],
    }
  },
})

export const rows = {
  ...forEach(PROTOCOLS, (protocol) => ({
    [`calls of ${protocol}`]: calling(
      async ({ client }, name, signal) => {
        const proxy = client.service(SERVICE, ANY).with({ signal, metadata: { [name]: name } })
        assert.equal(await proxy.run(name), name)
        await assert.rejects(proxy.fail())
      },
      {
        protocol,
        reconnects: protocol === 'Dubbo' ? { heapBytes: HTTP2_SESSION_BYTES } : true,
        covers: ['rpc RpcClient.service', 'rpc Client.with'],
      },
    ),
    [`new clients of ${protocol}`]: calling(
      async ({ newClient }, name, signal) => {
        const client = newClient()
        await client.service(SERVICE, ANY).with({ signal }).run(name)
        await client.close()
      },
      { protocol, keeps: protocol === 'Dubbo' ? { heapBytes: [-Infinity, HTTP2_SESSION_BYTES] } : {} },
    ),
  })),
  'streams, function arguments and broadcasts': calling(
    async ({ client, proxy }, name, signal) => {
      for await (const item of proxy.with({ signal }).list(() => name)) if (item === name) break
      await client.broadcast(SERVICE, 'run', [name], { ...ANY, signal })
    },
    { reconnects: true, covers: ['rpc RpcClient.broadcast'] },
  ),
  'unknown methods': calling(
    ({ client }, name, signal) =>
      assert.rejects(client.invoke(SERVICE, name, [], { ...ANY, signal }), { code: /METHOD/ }),
    { covers: ['rpc RpcClient.invoke'] },
  ),
  'unknown services': calling(({ client }, name, signal) =>
    assert.rejects(client.invoke(name, 'run', [], { timeoutMs: 1, signal }), { code: /^RPC_/ }),
  ),
  'proxies with a new fallback function': calling(
    ({ client }, name) =>
      client.service(SERVICE, { ...ANY, fallback: { type: 'call', call: () => name } }).run(name),
    // A known defect: each stays until the client closes.
    { keeps: { heapBytes: [1_000, 50_000], series: [1, 20] } },
  ),
  'idempotency keys': calling(({ proxy }, name) => proxy.with({ idempotencyKey: name }).run(name), {
    provide: { deduplicate: { maxEntries: 20 } },
  }),
  'services that are withdrawn': calling(
    async ({ server }, name, signal) => (await server.provide(name, METHODS, { signal })).withdraw(),
    { covers: ['rpc RpcServer.provide', 'rpc ServiceRegistration.withdraw'] },
  ),
  ...onEach(['redis'], 'providers at new addresses', {
    async open(url) {
      // Most providers vanish at once, so the client keeps them for this grace period.
      const registry = closing(await openRegistry(url, { cacheFolder: false, confirmGraceMs: 100 }))
      const client = closing(createRpcClient({ registry }))
      const proxy = client.service(SERVICE, ANY)
      await closing(await createRpcServer({ ...LOCAL, registry })).provide(SERVICE, METHODS)
      async function run(name) {
        const server = await createRpcServer({ ...LOCAL, registry })
        let isCalled = false
        await server.provide(SERVICE, {
          run: () => {
            isCalled = true
          },
        })
        await until('call', () => proxy.run(name).then(() => isCalled, ignore))
        await server.close()
      }
      const settle = () => until('removal of the channels', () => client.status.length <= 1)
      return { run, settle, metrics: () => client.metrics() }
    },
  }),
  'Spring Cloud requests to the HTTP endpoint': {
    covers: ['spring-cloud SpringClient.service', 'spring-cloud SpringService.fetch'],
    async open(_url, network) {
      const { server } = await serve(METHODS, { server: { http: { port: 0 } } })
      const { createSpringClient } = await import('fenbu/spring-cloud')
      const client = closing(
        createSpringClient({ registry: await registryOf(network, server.httpAddress), timeoutMs: 30_000 }),
      )
      async function run(name, signal) {
        const request = {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: `["${name}"]`,
          signal,
        }
        assert.equal(await (await client.service(SERVICE).fetch(`/${SERVICE}/run`, request)).json(), name)
        assert.equal((await client.service(SERVICE).fetch(`/${name}/${name}`, request)).status, 404)
      }
      return { run, metrics: () => [...client.metrics(), ...server.metrics()] }
    },
  },
}
