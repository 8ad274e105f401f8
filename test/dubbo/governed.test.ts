// fenbu on both sides of Triple: discovery, governance and limits.

import { execFile } from 'node:child_process'
import { createServer } from 'node:http2'
import { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import {
  createDubboClient,
  createDubboServer,
  JavaException,
  javaClassOf,
  openDubboRegistry,
} from '../../src/dubbo/index.ts'
import { encodeTriple } from '../../src/dubbo/wire/triple.ts'
import { type CurrentCall, currentCall } from '../../src/rpc/index.ts'
import { startServer, type TestServer } from '../../src/testing/index.ts'
import { CLI } from '../built-package.ts'
import { exchange, listening, readZnodes, writeZnodes } from './recording.ts'

let zookeeper: TestServer
beforeAll(async () => {
  zookeeper = await startServer({ only: ['coordination'], tickMs: 2_000 })
})
afterAll(() => zookeeper.close())

function kept(resource) {
  onTestFinished(() => resource.close())
  return resource
}

async function setUp(options = {}) {
  const registry = kept(
    await openDubboRegistry(zookeeper.url, { coalesceMs: 1, cacheFolder: false, ...options }),
  )
  const traces = []
  const client = kept(
    createDubboClient({ registry, timeoutMs: 60_000, onCallTrace: (trace) => traces.push(trace) }),
  )
  const provide = async (service, methods, provideOptions = {}, serverOptions = {}) => {
    const server = kept(await createDubboServer({ registry, ...serverOptions }))
    await server.provide(service, methods, provideOptions)
    return server
  }
  return { registry, client, traces, provide }
}

it('runs the interceptors of both sides, and destroys a stream that Triple cannot send', async () => {
  const { registry, provide } = await setUp()
  const stream = new Readable({ read() {} })
  const receive = (call, next) => next({ args: [call.metadata.user] })
  await provide('demo.Users', { name: (user) => user, all: () => stream }, {}, { interceptors: [receive] })
  const send = (_call, next) => next({ metadata: { user: 'ann' } })
  const client = kept(createDubboClient({ registry, timeoutMs: 60_000, interceptors: [send] }))
  expect(await client.invoke('demo.Users', 'name')).toBe('ann')
  await expect(client.invoke('demo.Users', 'all')).rejects.toThrow('only unary calls')
  expect(stream.destroyed).toBe(true)
})

it('balances calls, traces them, and finishes those in flight when a provider drains', async () => {
  const { client, traces, provide } = await setUp()
  let release: (value: string) => void
  const first = await provide('demo.A', {
    name: () => 'first',
    hold: () => new Promise((done) => (release = done)),
  })
  const second = await provide('demo.A', { name: () => 'second' })
  const service = client.service('demo.A', { loadBalance: 'round-robin' })
  const seen = new Set()
  while (seen.size < 2) seen.add(await service.name())
  expect(traces.at(-1)).toMatchObject({ service: 'demo.A', method: 'name' })
  const held = service.hold()
  await expect.poll(() => release).toBeDefined()
  const draining = first.drain({ timeoutMs: 60_000 })
  for (let i = 0; i < 20; i++) await service.name()
  release('done')
  expect(await held).toBe('done')
  await draining
  expect(await service.name()).toBe('second')
  expect(second.inFlight).toBe(0)
})

it('applies rate limits on both sides', async () => {
  const { client, provide } = await setUp()
  const limit = { type: 'token-bucket', perSecond: 0.001, burst: 1 }
  await provide('demo.Limited', { run: () => 1 }, { limit })
  await provide('demo.Free', { run: () => 1 })
  for (const service of [client.service('demo.Limited'), client.service('demo.Free', { limit })]) {
    expect(await service.run()).toBe(1)
    await expect(service.run()).rejects.toMatchObject({ code: 'GOVERNANCE_LIMITED', outcome: 'not-executed' })
  }
})

it('does not open a breaker for shortened timeouts', async () => {
  const { client, provide } = await setUp()
  await provide('demo.Hurried', {
    run: (hangs) => (hangs ? new Promise((done) => currentCall().signal.addEventListener('abort', done)) : 1),
  })
  const service = client.service('demo.Hurried', { breaker: { windowCalls: 2 } })
  await service.run(false)
  for (let n = 0; n < 3; n++)
    await expect(service.with({ timeoutMs: 30 }).run(true)).rejects.toMatchObject({
      code: 'RPC_DEADLINE_EXCEEDED',
    })
  expect(await service.run(false)).toBe(1)
})

it('answers an expired deadline with the gRPC status for it, and not with an exception of the method', async () => {
  const { provide } = await setUp()
  const server = await provide('demo.Late', {
    run: () => new Promise((done) => currentCall().signal.addEventListener('abort', done)),
  })
  const body = Buffer.from(encodeTriple({ values: [], types: [] })).toString('base64')
  const headers = { ':method': 'POST', ':path': '/demo.Late/run', 'content-type': 'application/grpc' }
  const { head } = await exchange(server.address.port, { ...headers, 'grpc-timeout': '30m' }, body)
  expect(head).toMatchObject({ 'grpc-status': '4' })
})

it('passes on the deadline, the trace context and a cancellation', async () => {
  const { client, provide } = await setUp()
  let call: CurrentCall
  await provide('demo.Slow', {
    wait() {
      call = currentCall()
      return new Promise((done) => call.signal.addEventListener('abort', done))
    },
  })
  const abort = new AbortController()
  const metadata = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`, tenantId: 't1' }
  const waiting = client
    .service('demo.Slow')
    .with({ signal: abort.signal, metadata, timeoutMs: 500_000 })
    .wait()
  await expect.poll(() => call).toBeDefined()
  expect(call.metadata).toEqual(metadata)
  expect(call.remainingMs()).toBeGreaterThan(200_000)
  abort.abort(new Error('stop'))
  await expect(waiting).rejects.toThrow('stop')
  await expect.poll(() => call.signal.aborted).toBe(true)
})

it('sends the fields of a JavaException, and hides other errors', async () => {
  const { client, provide } = await setUp()
  const methods = {
    typed: () => Promise.reject(new JavaException('demo.SoldOut', 'none left', { fields: { code: 7 } })),
    hidden: () => Promise.reject(new Error('secret')),
    unmappable: () => ({ list: [new URL('http://localhost')] }),
  }
  await provide('demo.Failing', methods, {}, { onHandlerFailure() {} })
  const service = client.service('demo.Failing')
  await expect(service.typed()).rejects.toMatchObject({
    javaClass: 'demo.SoldOut',
    details: { fields: { code: 7 } },
  })
  await expect(service.hidden()).rejects.toThrow(/^java.lang.RuntimeException: RPC_INTERNAL: (?!.*secret)/)
  await expect(service.unmappable()).rejects.toThrow('result.list[0] is a URL')
})

it('refuses what Triple cannot carry, and keeps serving', async () => {
  const { client, provide } = await setUp()
  const server = await provide('demo.Small', { size: (text) => text.length }, {}, { maxFrameBytes: 2048 })
  const service = client.service('demo.Small')
  const refusals = [
    [() => service.size('x'.repeat(3_000)), 'RPC_PAYLOAD_TOO_LARGE'],
    [() => service.size(2 ** 60), 'DUBBO_TYPE_UNMAPPABLE'],
    [() => service.with({ metadata: { name: '键盘' } }).size(''), 'RPC_METADATA_INVALID'],
    [() => service.with({ metadata: { 'grpc-timeout': '1' } }).size(''), 'RPC_METADATA_INVALID'],
    [() => service.other(), 'RPC_NO_SUCH_METHOD'],
  ]
  for (const [call, code] of refusals)
    await expect(call()).rejects.toMatchObject({ code, outcome: 'not-executed' })
  const headers = { ':method': 'POST', ':path': '/demo.Small/size', 'content-type': 'application/grpc' }
  expect((await exchange(server.address.port, headers, 'AAAAAAH/')).head).toMatchObject({
    'grpc-status': '3',
  })
  expect(await service.size('abc')).toBe(3)
  await expect(createDubboServer({ host: '0.0.0.0' })).rejects.toMatchObject({ code: 'HOST_EXPOSED' })
})

it('registers by application, follows withdrawals, and skips malformed records', async () => {
  const { registry, provide } = await setUp({ app: 'orders' })
  await writeZnodes(zookeeper.url, { '/dubbo/demo.One/providers/%zz': '', '/services/orders/broken': '{' })
  const server = await provide('demo.One', { run() {} }, { version: '1.0_dev' })
  const two = await server.provide('demo.Two', { run() {} })
  const exported = async () => Object.values(await readZnodes(zookeeper.url, ['/dubbo/metadata/orders']))
  const keys = async () => (await exported()).flatMap((text) => Object.keys(JSON.parse(text).services))
  expect(await keys()).toEqual(['demo.One:1.0_dev:tri', 'demo.Two:tri'])
  await two.withdraw()
  expect(await keys()).toEqual(['demo.One:1.0_dev:tri'])
  expect((await registry.watch('demo.One').ready()).instances).toHaveLength(1)
  expect(registry.status().ignored['invalid-field']).toBe(2)
})

it('opens the circuit breaker of a failing provider, and refuses an oversized result', async () => {
  const failing = createServer().on('stream', (stream, headers) => {
    stream.on('error', () => {}).resume()
    if (headers[':path'].endsWith('/large')) {
      stream.respond({ ':status': 200 })
      stream.end(Buffer.alloc(5_000_000))
    } else stream.respond({ ':status': 500, 'grpc-status': '2' }, { endStream: true })
  })
  const { port } = kept(await listening(failing))
  const { registry, client } = await setUp()
  await registry.register({ service: 'demo.Broken', host: '127.0.0.1', port })
  const service = client.service('demo.Broken', { version: '*' })
  await expect(service.large()).rejects.toMatchObject({ code: 'RPC_PAYLOAD_TOO_LARGE', outcome: 'executed' })
  const codes = new Set()
  for (let i = 0; i < 500 && codes.size < 2; i++) await service.run().catch(({ code }) => codes.add(code))
  expect([...codes]).toEqual(['RPC_INTERNAL', 'GOVERNANCE_BREAKER_OPEN'])
})

it('takes field types from fenbu call --classes', async () => {
  const { provide } = await setUp()
  await provide('demo.Users', { save: (user) => `${javaClassOf(user)} ${typeof user.id}` })
  const { stdout } = await promisify(execFile)(process.execPath, [
    ...[CLI, 'call', 'demo.Users', 'save', '{"id":"1"}', '--dubbo'],
    ...['--signature', 'String save(demo.User)', '--classes', '{"demo.User":{"id":"long"}}'],
    ...['--registry', zookeeper.url, '--timeout-ms', '60000'],
  ])
  expect(stdout).toBe('"demo.User bigint"\n')
})
