import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { memoryDatabase, recordWarnings } from '../workflow/setup.ts'

const HOUR_MS = 3_600_000

async function open(url = 'static:', options = {}) {
  const app = await connect(url, { provide: { http: { timeoutMs: 60_000 } }, ...options })
  onTestFinished(() => app.close({ timeoutMs: 0 }))
  const base = `http://${app.status.provider.http}`
  const post = (path, headers = {}) => fetch(`${base}${path}`, { method: 'POST', headers })
  const statusOf = (path) =>
    fetch(`${base}${path}`, { headers: { connection: 'close' } }).then(
      ({ status }) => status,
      (error) => error.cause.code,
    )
  return { app, base, post, statusOf, port: Number(new URL(base).port) }
}

/** Resolves with all that the server sends before it closes the connection. */
async function responseOn(socket) {
  let text = ''
  for await (const chunk of socket) text += chunk
  return text
}

const CALL = 'POST /prices/current HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n'

const prices = {
  current: () => 42,
  async *follow() {
    yield 42
    await once(currentCall().signal, 'abort')
  },
}

describe('a process without services', () => {
  it('serves its probes and metrics until it closes, without a warning', async () => {
    const warnings = recordWarnings()
    const { app, base, statusOf } = await open({ lock: 'embedded:' })
    const workflows = await app.workflows(memoryDatabase())
    workflows.define('mail', () => {})
    expect(await (await fetch(`${base}/metrics`)).text()).toContain('fenbu_workflow_executing 0')
    expect([await statusOf('/health/ready'), await statusOf('/health/live')]).toEqual([200, 200])

    await app.drain()
    expect([await statusOf('/health/ready'), await statusOf('/health/live')]).toEqual([503, 200])
    await app.close()
    expect(await statusOf('/metrics')).toBe('ECONNREFUSED')
    expect(warnings.mock.calls).toEqual([])
  })

  it('fails to connect if its port is in use', async () => {
    const { port } = await open()
    await expect(connect('static:', { provide: { http: { port } } })).rejects.toMatchObject({
      code: 'HOST_ADDRESS_IN_USE',
      message: expect.stringContaining('provide.http'),
    })
  })
})

describe('a call that arrives during the start', () => {
  const hasConnection = (app) => app.metrics().includes('fenbu_rpc_server_connections{protocol="http"} 1')

  it('waits for its own service', async () => {
    const { app, post } = await open()
    const early = post('/prices/current')
    await expect.poll(() => hasConnection(app)).toBe(true)
    await app.provide('stock', { left: () => 1 })
    await app.provide('prices', prices)
    expect(await (await early).json()).toBe(42)
    expect((await post('/typo/current')).status).toBe(404)
  })

  it('waits for its own version', async () => {
    const { app, post } = await open()
    const early = post('/prices/current', { 'service-version': '^2' })
    await expect.poll(() => hasConnection(app)).toBe(true)
    await app.provide('prices', prices, { version: '1.0.0' })
    await app.provide('prices', { current: () => 43 }, { version: '2.0.0' })
    expect(await (await early).json()).toBe(43)
  })

  it('is refused at its timeout', async () => {
    const { post } = await open('static:', { provide: { http: { timeoutMs: 20 } } })
    expect(await (await post('/prices/current')).json()).toMatchObject({ code: 'RPC_NO_SUCH_SERVICE' })
  })
})

describe('a provider that waits for a stream', () => {
  it('closes its port, and serves the connections that it has', async () => {
    const { app, post, port, statusOf } = await open()
    await app.provide('prices', prices)
    const stream = await post('/prices/follow')
    const socket = connectTcp(port, '127.0.0.1')
    await new Promise((resolve) => socket.write(CALL.slice(0, 10), resolve))

    const drained = app.drain({ timeoutMs: HOUR_MS })
    await expect.poll(() => statusOf('/health')).toBe('ECONNREFUSED')
    socket.write(CALL.slice(10))
    expect(await responseOn(socket)).toMatch(/^HTTP\/1.1 200 .*connection: close.*42$/is)

    await stream.body.cancel()
    await drained
  })

  it('serves the connections that the kernel has accepted before the drain', async () => {
    const { app, port } = await open()
    await app.provide('prices', prices)
    const sockets = Array.from({ length: 30 }, () => connectTcp(port, '127.0.0.1'))
    for (const socket of sockets) socket.write(CALL)

    const closed = app.close()
    for (const response of await Promise.all(sockets.map(responseOn)))
      expect(response).toMatch(/^HTTP\/1.1 200/)
    await closed
  })

  it('names the whole wait in its warning, and still serves its own work afterwards', async () => {
    const warnings = recordWarnings()
    const { app, post } = await open('embedded:', { drainTimeoutMs: 1_200 })
    await app.provide('prices', prices)
    const stream = await post('/prices/follow')

    await app.drain()
    expect(await stream.text()).toContain('{"error":{"code":"RPC_DRAINING"')
    const [[warning]] = warnings.mock.calls
    expect(warning).toContain('a call of prices.follow has not ended')
    expect(Number(/After (\d+) ms/.exec(warning)[1])).toBeGreaterThan(1_100)
    expect(await app.service('prices', { timeoutMs: 60_000 }).current()).toBe(42)
  })
})
