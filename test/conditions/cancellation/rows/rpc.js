import { createDubboClient, createDubboServer } from 'fenbu/dubbo'
import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer } from 'fenbu/rpc'
import { createSpringClient } from 'fenbu/spring-cloud'
import { post, SERVICE } from '../../setups/rpc.js'
import { blockingWork, onEach, optionsOf, TIMEOUT_MS } from '../setups.js'

const LOCAL = { host: '127.0.0.1', port: 0 }
const ANY = { version: '*' }

function calling(call, { createServer = createRpcServer, createClient = createRpcClient, http } = {}) {
  async function open({ network, own }) {
    const work = blockingWork()
    const server = own(await createServer({ ...LOCAL, ...(http && { http }) }))
    async function* items() {
      yield await work.run()
    }
    await server.provide(SERVICE, { run: work.run, items }, { version: '1.0.0' })

    const { port } = http ? server.httpAddress : server.address
    const { host } = new URL(await network.to(`tcp://127.0.0.1:${port}`))
    const client = createClient({ registry: own(await openRegistry(`static:${SERVICE}=${host}`)) })
    own({ close: () => client[Symbol.asyncDispose]() })
    return { ...work, call: (options) => call(client, options, server), isLeft: () => server.inFlight > 0 }
  }
  // If the deadline passes while the client abandons an unresponsive attempt, the call fails with that attempt's error.
  return { codes: ['RPC_DEADLINE_EXCEEDED', 'RPC_INSTANCE_SILENT'], open }
}

const run = (client, options) => client.service(SERVICE, ANY).with(options).run()

async function providing({ url, name, own }) {
  const registry = url && own(await openRegistry(url))
  await registry?.ready()
  const server = own(await createRpcServer({ ...LOCAL, registry }))
  const call = (options) => server.provide(name, { run: () => 1 }, options)
  const undo = (service) => service.close()
  // A name that is still provided is refused.
  return { call, undo, isLeft: () => registry?.status().registrations.total > 0 || call().then(undo) }
}

export const rows = {
  'a call': { covers: optionsOf('rpc CallOptions'), ...calling(run) },
  'a stream': {
    covers: ['rpc CallOptions.streamTimeoutMs'],
    ...calling(async (client, options) => {
      const service = client.service(SERVICE, ANY).with({ ...options, streamTimeoutMs: options.timeoutMs })
      for await (const item of service.items()) return item
    }),
  },
  'a broadcast': calling(async (client, options) => {
    const [{ reason }] = await client.broadcast(SERVICE, 'run', [], { ...ANY, ...options })
    if (reason) throw reason
  }),
  'a Dubbo call': calling(run, { createServer: createDubboServer, createClient: createDubboClient }),
  'a Spring Cloud call': calling(
    (client, options) =>
      client.service(SERVICE).fetch(`/${SERVICE}/run`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: '[]',
        ...options,
      }),
    { createClient: createSpringClient, http: { port: 0 } },
  ),
  'a call over HTTP': {
    covers: ['rpc HttpOptions.timeoutMs'],
    conditions: ['timeout'],
    ...calling(
      async (_client, _options, server) => {
        const body = await (await post(server)).json()
        throw body.error ?? body
      },
      { http: { port: 0, timeoutMs: TIMEOUT_MS } },
    ),
  },
  ...onEach(['fenbu'], 'provide', {
    covers: optionsOf('rpc ProvideOptions'),
    codes: ['REGISTRY_UNREACHABLE'],
    open: providing,
  }),
  'provide without a registry': { conditions: ['before'], needsNoWait: true, open: providing },
}
