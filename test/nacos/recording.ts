// One conversation with Nacos, which `recording.deep.test.ts` holds with a real server, and `recorded.test.ts` with its recording.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:http2'
import { buffer, text } from 'node:stream/consumers'
import { expect, onTestFinished, vi } from 'vitest'
import { openDubboRegistry } from '../../src/dubbo/index.ts'
import { removeConfig } from '../../src/platform/engines/nacos/config.ts'
import * as nacos from '../../src/platform/engines/nacos/index.ts'
import { encodeMessage } from '../../src/platform/engines/nacos/payload.ts'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { freeNacosPort, portOf, withPort } from './ports.ts'
import { grpcServer } from './stand-in.ts'

const PATIENT = { timeoutMs: 60_000 }

export const recordingOf = (version: string) => `test/nacos/nacos-${version}.json`

/** The server must have the registrations of the Dubbo peer, by interface, and of the Spring Cloud peer. */
export async function converse(url: string): Promise<string> {
  const engine = new nacos.NacosEngine(url)
  onTestFinished(() => engine.close())
  const session = await engine.session(PATIENT)
  await useNaming(session)
  await useConfig(session)
  expect(await nacos.nacosFindings(session, PATIENT)).toEqual([])
  const version = await engine.version(PATIENT)
  await engine.close()

  await readJavaInstances(url)
  return version.replace('Nacos ', '')
}

async function useNaming(session) {
  const changed = vi.fn()
  const listed = async (count) => {
    await expect.poll(() => changed.mock.calls.length).toBeGreaterThan(count)
    return (await nacos.queryInstances(session, 'order', PATIENT)).sort((a, b) => a.port - b.port)
  }
  await nacos.watchService(session, 'order', changed, new AbortController().signal)
  expect(await listed(0)).toEqual([])

  const first = {
    host: '127.0.0.1',
    port: 7001,
    weight: 0.07,
    metadata: { 队列: '键盘' },
    instanceId: '{"a":1}',
  }
  const second = { host: '::1', port: 7002, weight: 1, metadata: {} }
  await nacos.registerInstances(session, 'order', [first])
  expect(await listed(1)).toEqual([{ ...first, isHealthy: true }])
  await nacos.registerInstances(session, 'order', [first, second])
  expect(await listed(2)).toMatchObject([first, second])
  expect(await nacos.serviceNames(session, PATIENT)).toContain('order')
  await nacos.deregisterInstance(session, 'order', { host: first.host, port: first.port })
  expect(await listed(3)).toEqual([])

  const refused = (reason) => ({ code: 'ENGINE_REFUSED', message: expect.stringContaining(reason) })
  const long = { ...second, metadata: { text: 'x'.repeat(1_024) } }
  await expect(nacos.registerInstances(session, 'order', [long])).rejects.toMatchObject(
    refused('metadata.length'),
  )
  await expect(nacos.registerInstances(session, '订单', [second])).rejects.toMatchObject(
    refused('serviceName'),
  )
}

async function useConfig(session) {
  const [changed, id] = [vi.fn(), { dataId: 'fenbu.rules', group: 'shop' }]
  const replace = (before, content) =>
    nacos.replaceConfig(session, id, { before, content, type: 'text' }, PATIENT)
  await nacos.watchConfig(session, id, changed, new AbortController().signal)
  expect(await nacos.readConfig(session, id, PATIENT)).toBeUndefined()

  expect(await replace(undefined, '键盘')).toBe(true)
  await expect.poll(() => changed.mock.calls.length).toBeGreaterThan(0)
  expect([await replace(undefined, 'b'), await replace('a', 'b'), await replace('键盘', 'c')]).toEqual([
    false,
    false,
    true,
  ])
  expect(await nacos.readConfig(session, id, PATIENT)).toBe('c')
  await removeConfig(session, id, PATIENT)
}

export async function readJavaInstances(url: string) {
  const read = async (open, service) => {
    await using registry = await open(url, { cacheFolder: false })
    expect(await registry.services(PATIENT)).toContain(service)
    return (await registry.watch(service).ready(PATIENT)).instances
  }

  const exports = (await read(openDubboRegistry, 'demo.Greeter')).map(
    ({ group, version, weight, metadata }) => `${metadata.protocol} ${group} ${version} ${weight}`,
  )
  expect(exports.sort()).toEqual([
    'dubbo classic 1.0.0 100',
    'tri blue 0.0.0-2.0 100',
    'tri default 0.0.0 100',
  ])
  expect(await read(openSpringRegistry, 'inventory')).toMatchObject([{ host: '127.0.0.1', weight: 250 }])
}

/** Serves both ports until the test ends, and returns the HTTP port. */
async function serve(answerHttp, grpcHandlers): Promise<number> {
  const port = await freeNacosPort()
  const http = createServer(async (request, response) => {
    const { status, body } = await answerHttp(request)
    response.writeHead(status).end(body)
  })
  for (const [server, at] of [
    [http, port],
    [grpcServer(grpcHandlers), port + 1_000],
  ]) {
    await once(server.listen(at, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
  }
  return port
}

/** Forwards to a real server, and records its bytes. Returns the URL to use. */
export async function recorder(url: string, recording): Promise<string> {
  const upstreams = new Map()
  const call = (session, path) => {
    if (!upstreams.has(session)) {
      upstreams.set(
        session,
        connect(`http://127.0.0.1:${portOf(url) + 1_000}`).on('error', () => {}),
      )
      session.on('close', () => upstreams.get(session).destroy())
    }
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' }
    return upstreams
      .get(session)
      .request(headers)
      .on('error', () => {})
  }

  const answerHttp = async (request) => {
    const { method, headers } = request
    const form = method === 'POST' && {
      body: await text(request),
      headers: { 'content-type': headers['content-type'] },
    }
    const response = await fetch(`http://127.0.0.1:${portOf(url)}${request.url}`, { method, ...form })
    const [status, body] = [response.status, await response.text()]
    recording.http[request.url] = { status, body: body.replace(/(?<="accessToken":")[^"]*/, 'token') }
    return { status, body }
  }

  const streams = new Map()
  const port = await serve(answerHttp, {
    async answer(session, request, bytes) {
      const exchange = { request: JSON.stringify(request), pushes: [] }
      recording.grpc.push(exchange)
      // The client may close the connection before the reply to its last request.
      const reply = await buffer(call(session, '/Request/request').end(bytes)).catch(() => Buffer.alloc(0))
      exchange.reply = reply.toString('base64')
      return reply
    },
    received(session, message, near) {
      if (!streams.has(session)) {
        const far = call(session, '/BiRequestStream/requestBiStream').on('data', (bytes) => {
          const cause = recording.grpc.findLast(({ request }) => !request.includes('HealthCheck'))
          cause.pushes.push(bytes.toString('base64'))
          if (near.writable) near.write(bytes)
        })
        streams.set(session, far)
      }
      streams.get(session).write(encodeMessage(message, {}, '127.0.0.1'))
    },
  })
  return withPort(url, port)
}

/** Answers each request with the next recorded reply to exactly that request. Returns the URL, and the requests without one. */
export async function player({ namespace, http, grpc }) {
  const [pending, unknown, streams] = [[...grpc], [], new Map()]
  const port = await serve(({ url }) => http[url], {
    answer(session, message) {
      const isSame = ({ request }) => request === JSON.stringify(message)
      const at = pending.findIndex(isSame)
      const [exchange] = at === -1 ? [{ ...grpc.findLast(isSame), pushes: [] }] : pending.splice(at, 1)
      if (exchange.reply === undefined) unknown.push(message)

      for (const push of exchange.pushes) streams.get(session).write(Buffer.from(push, 'base64'))
      return Buffer.from(exchange.reply ?? '', 'base64')
    },
    received: (session, _message, stream) => streams.set(session, stream),
  })
  return { url: `nacos://nacos:secret@127.0.0.1:${port}/${namespace}`, unknown }
}
