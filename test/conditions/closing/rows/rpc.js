import { createDubboClient, createDubboServer, openDubboRegistry } from 'fenbu/dubbo'
import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer } from 'fenbu/rpc'
import { createSpringClient, openSpringRegistry } from 'fenbu/spring-cloud'
import { NAME, onEach } from '../setups.js'

const SERVICE = `demo.${NAME}`
const LOCAL = { host: '127.0.0.1', port: 0 }
const VERSION = { version: '1.0.0' }
const NO_CACHE = { cacheFolder: false }

async function provide(createServer, options) {
  const server = await createServer({ ...LOCAL, ...options })
  return { server, service: await server.provide(SERVICE, { ping: () => 1 }, VERSION) }
}

/** A registry that lists the port behind the network. */
async function registryOf(network, { port }) {
  return openRegistry(`static:${SERVICE}=${new URL(await network.to(`tcp://127.0.0.1:${port}`)).host}`)
}

const announcing = (createServer, openItsRegistry) => async (url) => {
  const registry = await openItsRegistry(url, NO_CACHE)
  return { handle: (await provide(createServer, { registry })).server, beneath: [registry] }
}

const calling = (createServer, createClient) => async (_url, network) => {
  const { server } = await provide(createServer)
  const client = createClient({
    registry: await registryOf(network, server.address),
    timeoutMs: 5_000,
  })
  return { handle: client, use: () => client.service(SERVICE, { version: '*' }).ping(), beneath: [server] }
}

export const rows = {
  ...onEach(['postgres', 'redis', 'fenbu'], 'a server', {
    covers: ['rpc RpcServer.close', 'rpc RpcServer.drain'],
    conditions: ['idle'],
    open: announcing(createRpcServer, openRegistry),
  }),
  ...onEach(['fenbu'], 'a Dubbo server', {
    conditions: ['idle'],
    open: announcing(createDubboServer, openDubboRegistry),
  }),
  ...onEach(['fenbu'], 'a service', {
    covers: ['rpc ServiceRegistration.close', 'rpc ServiceRegistration.withdraw'],
    conditions: ['idle'],
    rejects: 'REGISTRY_UNREACHABLE',
    async open(url) {
      const registry = await openRegistry(url, NO_CACHE)
      const { server, service } = await provide(createRpcServer, { registry })
      return { handle: service, beneath: [server, registry] }
    },
  }),
  ...onEach(['fenbu', 'consul', 'nacos'], 'a Spring Cloud registry', {
    async open(url) {
      const registry = await openSpringRegistry(url, NO_CACHE)
      let port = 1
      return { handle: registry, use: () => registry.register({ service: NAME, ...LOCAL, port: port++ }) }
    },
  }),
  'a client of a silent provider': {
    covers: ['rpc RpcClient.close'],
    open: calling(createRpcServer, createRpcClient),
  },
  'a Dubbo client of a silent provider': { open: calling(createDubboServer, createDubboClient) },
  'a Spring Cloud client of a silent provider': {
    covers: ['spring-cloud SpringClient.[Symbol.asyncDispose]'],
    async open(_url, network) {
      const { server } = await provide(createRpcServer, { http: { port: 0 } })
      const client = createSpringClient({
        registry: await registryOf(network, server.httpAddress),
        timeoutMs: 5_000,
      })
      const close = () => client[Symbol.asyncDispose]()
      return { handle: { close }, use: () => client.service(SERVICE).fetch('/'), beneath: [server] }
    },
  },
}
