// A plain HTTP/2 session stands in for a Java consumer. `restart.deep.test.ts` has the real one.
import { once } from 'node:events'
import { connect } from 'node:http2'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { encodeTriple } from '../../src/dubbo/wire/triple.ts'
import { startServer } from '../../src/testing/index.ts'
import { readZnodes } from './recording.ts'
import { kept } from './stand-ins.ts'

/** Less than the longest default delay. */
const PROMPT_MS = 5_000

let [zookeeper, registry] = []
beforeAll(async () => {
  zookeeper = await startServer({ only: ['coordination'], tickMs: 2_000 })
  registry = await openDubboRegistry(zookeeper.url)
})
afterAll(async () => {
  for (const resource of [registry, zookeeper]) await resource.close()
})

async function provider(options = {}) {
  const server = await createDubboServer({ registry, ...options })
  kept({ close: () => server.close({ timeoutMs: 0 }) })
  return { server, service: await server.provide('demo.Stock', { count: () => 7 }) }
}

/** `call` resolves with the gRPC status. */
async function javaConsumer({ address }) {
  const session = connect(`http://127.0.0.1:${address.port}`)
  kept({ close: () => session.destroy() })
  await once(session, 'remoteSettings')
  const call = async () => {
    const headers = { ':method': 'POST', ':path': '/demo.Stock/count', 'content-type': 'application/grpc' }
    const stream = session.request(headers).end(encodeTriple({ values: [], types: [] }))
    const [head] = await once(stream.resume(), 'response')
    return head['grpc-status'] ?? '0'
  }
  return { call, disconnect: () => session.close() }
}

const deregistered = () =>
  expect
    .poll(async () => Object.keys(await readZnodes(zookeeper.url, ['/dubbo/demo.Stock/providers'])).join())
    .not.toContain('tri%3A')

async function durationMsOf(work) {
  const begunMs = performance.now()
  await work()
  return performance.now() - begunMs
}

it.each(['close', 'withdraw'])(
  'serves a Java consumer after %s has deregistered, until it disconnects',
  async (how) => {
    const { server, service } = await provider()
    const java = await javaConsumer(server)
    const stopping = durationMsOf(() => (how === 'close' ? server.close() : service.withdraw()))
    await deregistered()
    for (let call = 0; call < 20; call++) expect(await java.call()).toBe('0')
    java.disconnect()
    expect(await stopping).toBeLessThan(PROMPT_MS)
  },
)

it("does not wait for fenbu's consumers, nor without a registry", async () => {
  const { server } = await provider()
  const client = kept(createDubboClient({ registry, timeoutMs: 60_000 }))
  expect(await client.service('demo.Stock').count()).toBe(7)
  expect(await durationMsOf(() => server.close())).toBeLessThan(PROMPT_MS)

  const unlisted = kept(await createDubboServer())
  await javaConsumer(unlisted)
  expect(await durationMsOf(() => unlisted.close())).toBeLessThan(PROMPT_MS)
})

it('serves new connections during drainDelayMs, and takes at most half of timeoutMs for that', async () => {
  const { server } = await provider({ drainDelayMs: 600_000 })
  const closing = durationMsOf(() => server.close({ timeoutMs: 4_000 }))
  await deregistered()
  expect(await (await javaConsumer(server)).call()).toBe('0')
  expect(await closing).toBeGreaterThan(1_900)
  expect(await closing).toBeLessThan(3_900)
})

it('refuses an invalid drainDelayMs', async () => {
  await expect(createDubboServer({ drainDelayMs: -1 })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})
