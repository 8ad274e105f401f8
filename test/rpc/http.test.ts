import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  currentCall,
  declareOutcome,
  defineError,
  defineService,
  FenbuError,
  type HttpOptions,
  type RpcServerOptions,
} from '../../src/rpc/index.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const JSON_TYPE = { 'content-type': 'application/json' }

interface Answer {
  readonly status: number
  readonly headers: Headers
  // What the server says is checked by each test.
  readonly body: unknown
}

async function open(
  services: Record<string, object>,
  http: HttpOptions = {},
  options: RpcServerOptions = {},
): Promise<{
  readonly url: string
  readonly server: Awaited<ReturnType<typeof serve>>
  post(path: string, body?: unknown, headers?: Record<string, string>): Promise<Answer>
}> {
  const server = await serve(undefined, { ...options, http })
  for (const [name, implementation] of Object.entries(services)) await server.provide(name, implementation)
  const url = `http://127.0.0.1:${server.httpAddress!.port}`
  return {
    url,
    server,
    post: (path, body, headers = {}) =>
      ask(`${url}${path}`, {
        method: 'POST',
        headers: { ...JSON_TYPE, ...headers },
        ...(body !== undefined && { body: JSON.stringify(body) }),
      }),
  }
}

async function ask(url: string, init: RequestInit = {}): Promise<Answer> {
  const response = await fetch(url, { ...init, headers: { connection: 'close', ...init.headers } })
  const text = await response.text()
  return {
    status: response.status,
    headers: response.headers,
    body: text === '' ? undefined : JSON.parse(text),
  }
}

const echo = { same: (...args: unknown[]) => args }

describe('a call over HTTP', () => {
  it('takes its arguments as an array and answers with the value', async () => {
    const { post } = await open({ order: { buy: (item: string, n = 1) => ({ item, n }) } })
    expect(await post('/order/buy', ['HHKB键盘', 2])).toMatchObject({
      status: 200,
      body: { item: 'HHKB键盘', n: 2 },
    })
    expect(await post('/order/buy', ['HHKB键盘'])).toMatchObject({ body: { item: 'HHKB键盘', n: 1 } })
  })

  it.each([
    ['an object as the only one', { sku: 'A' }, [{ sku: 'A' }]],
    ['a text as the only one', 'A', ['A']],
    ['an array inside an array as the only one', [[1, 2]], [[1, 2]]],
    ['no body as none', undefined, []],
  ])('takes %s', async (_title, body, args) => {
    const { post } = await open({ echo })
    expect((await post('/echo/same', body)).body).toEqual(args)
  })

  it('answers null where the method returns nothing', async () => {
    const { post } = await open({ echo: { nothing: () => undefined } })
    expect(await post('/echo/nothing')).toMatchObject({ status: 200, body: null })
  })

  it('gives the handler the peer, the metadata and the deadline', async () => {
    const { post } = await open({
      echo: {
        call() {
          const { metadata, idempotencyKey, service, method, group, version, peer } = currentCall()
          const leftMs = currentCall().remainingMs()
          return { metadata, idempotencyKey, service, method, group, version, peer, leftMs }
        },
      },
    })
    const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'
    const { body } = await post('/echo/call', [], {
      traceparent,
      'idempotency-key': 'k1',
      'metadata-tenant': 'a',
      'timeout-ms': '60000',
    })
    expect(body).toMatchObject({
      metadata: { traceparent, 'idempotency-key': 'k1', tenant: 'a' },
      idempotencyKey: 'k1',
      service: 'echo',
      method: 'call',
      group: 'default',
      version: '1.0.0',
      peer: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
    })
    const { leftMs } = body as { readonly leftMs: number }
    expect(leftMs).toBeGreaterThan(30_000)
    expect(leftMs).toBeLessThanOrEqual(60_000)
  })

  it.each([
    [{ 'timeout-ms': '50' }],
    [{ 'connect-timeout-ms': '50' }],
    [{ 'grpc-timeout': '50m' }],
    [{ 'grpc-timeout': '50000u' }],
  ])('ends with 504 when %o expires, and aborts its handler', async (headers) => {
    const aborted = gate<unknown>()
    const { post } = await open({
      slow: {
        wait: () =>
          new Promise(() => {
            const { signal } = currentCall()
            signal.addEventListener('abort', () => aborted.open(signal.reason))
          }),
      },
    })
    expect(await post('/slow/wait', [], headers)).toMatchObject({
      status: 504,
      body: { code: 'RPC_DEADLINE_EXCEEDED', outcome: 'unknown' },
    })
    expect(await aborted.opened).toMatchObject({ code: 'RPC_DEADLINE_EXCEEDED' })
  })

  it.each(['0', '-1', 'soon', '1.5'])('refuses the time-out %s', async (text) => {
    const { post } = await open({ echo })
    expect(await post('/echo/same', [], { 'timeout-ms': text })).toMatchObject({
      status: 400,
      body: { code: 'RPC_REQUEST_INVALID' },
    })
  })

  it('aborts its handler when the caller goes away', async () => {
    const [running, aborted] = [gate(), gate<unknown>()]
    const { url, server } = await open({
      slow: {
        wait: () => {
          const { signal } = currentCall()
          running.open()
          return new Promise((resolve) => {
            signal.addEventListener('abort', () => {
              aborted.open(signal.reason)
              resolve(undefined)
            })
          })
        },
      },
    })
    const leave = new AbortController()
    const asked = ask(`${url}/slow/wait`, { method: 'POST', headers: JSON_TYPE, signal: leave.signal })
    await running.opened
    expect(server.inFlight).toBe(1)
    leave.abort()
    await expect(asked).rejects.toMatchObject({ name: 'AbortError' })
    expect(await aborted.opened).toMatchObject({ code: 'RPC_CONNECTION_LOST' })
    await expect.poll(() => server.inFlight).toBe(0)
  })

  it('chooses group and version by query or header', async () => {
    const { post, server } = await open({})
    await server.provide('v', { which: () => 'old' }, { version: '1.0.0' })
    await server.provide('v', { which: () => 'new' }, { version: '2.0.0' })
    await server.provide('v', { which: () => 'blue' }, { group: 'blue' })
    expect((await post('/v/which')).body).toBe('old')
    expect((await post('/v/which?version=^2')).body).toBe('new')
    expect((await post('/v/which', [], { 'service-version': '2.0.0' })).body).toBe('new')
    expect((await post('/v/which?group=blue')).body).toBe('blue')
    expect((await post('/v/which', [], { 'service-group': 'blue' })).body).toBe('blue')
  })
})

describe('an error over HTTP', () => {
  const SoldOut = defineError('SHOP_SOLD_OUT', {
    data: z.object({ sku: z.string() }),
    outcome: 'not-executed',
  })

  it.each([
    ['a service that is not there', '/nobody/x', 404, 'RPC_NO_SUCH_SERVICE', 'not-executed'],
    ['a method that is not there', '/fail/x', 404, 'RPC_NO_SUCH_METHOD', 'not-executed'],
    ['a method that every object has', '/fail/constructor', 404, 'RPC_NO_SUCH_METHOD', 'not-executed'],
    ['what is not for callers', '/fail/secret', 500, 'RPC_INTERNAL', 'unknown'],
    ['an error of the application', '/fail/app', 500, 'SHOP_BROKEN', 'unknown'],
    ['one that says nothing was done', '/fail/declared', 409, 'SHOP_SOLD_OUT', 'not-executed'],
    ['a result that JSON cannot encode', '/fail/map', 500, 'RPC_VALUE_UNENCODABLE', 'executed'],
  ])('says %s', async (_title, path, status, code, outcome) => {
    const { post } = await open(
      {
        fail: {
          secret: () => {
            throw new Error('the password is 1234')
          },
          app: () => {
            throw new FenbuError('SHOP_BROKEN', 'unknown', 'broken')
          },
          declared: () => {
            throw declareOutcome(new FenbuError('SHOP_SOLD_OUT', 'not-executed', 'none left'), 'not-executed')
          },
          map: () => new Map(),
        },
      },
      {},
      { onHandlerFailure: () => {} },
    )
    const answer = await post(path, [])
    expect(answer).toMatchObject({ status, body: { code, outcome, message: expect.any(String) } })
    expect(JSON.stringify(answer.body)).not.toContain('1234')
  })

  it('carries the data of a defined error and the issues of refused arguments', async () => {
    const stock = defineService('stock', {
      methods: { take: { input: [z.string()], output: z.number(), errors: [SoldOut] } },
    })
    const { post, server } = await open({})
    await server.provide(stock, {
      take: (sku) => {
        throw SoldOut('none left', { sku })
      },
    })
    expect(await post('/stock/take', ['A'])).toMatchObject({
      body: { code: 'SHOP_SOLD_OUT', details: { sku: 'A' } },
    })
    expect(await post('/stock/take', [7])).toMatchObject({
      status: 400,
      body: { code: 'RPC_INPUT_INVALID', details: { issues: [{ path: [0] }] } },
    })
  })

  it('refuses above the bound of calls in flight, with Retry-After', async () => {
    const [running, over] = [gate(), gate()]
    const { post } = await open(
      {
        slow: {
          wait: async () => {
            running.open()
            await over.opened
          },
        },
      },
      {},
      { maxInFlightTotal: 1 },
    )
    const first = post('/slow/wait')
    await running.opened
    const second = await post('/slow/wait')
    expect(second).toMatchObject({ status: 503, body: { code: 'RPC_OVERLOADED', outcome: 'not-executed' } })
    expect(second.headers.get('retry-after')).toBe('1')
    expect(second.body).toMatchObject({ details: { retryAfterMs: 100 } })
    over.open()
    expect(await first).toMatchObject({ status: 200 })
  })
})

describe('a limit over HTTP', () => {
  it('is 429, with Retry-After in whole seconds', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { http: {} })
    const limit = { type: 'sliding-window', permits: 1, windowMs: 10_000 } as const
    await server.provide('s', { look: () => 'seen' }, { limit })
    const post = () =>
      fetch(`http://127.0.0.1:${server.httpAddress!.port}/s/look`, {
        method: 'POST',
        headers: JSON_TYPE,
        body: '[]',
      })
    expect((await post()).status).toBe(200)
    const refused = await post()
    expect(refused.status).toBe(429)
    const { code, details } = (await refused.json()) as { code: string; details: { retryAfterMs: number } }
    expect(code).toBe('GOVERNANCE_LIMITED')
    expect(details.retryAfterMs).toBeGreaterThan(1_000)
    expect(refused.headers.get('retry-after')).toBe(String(Math.ceil(details.retryAfterMs / 1_000)))
  })
})

describe('a stream over HTTP', () => {
  async function* count(n: number): AsyncGenerator<number> {
    for (let i = 1; i <= n; i++) yield i
  }

  it('is one JSON text on each line, and says that it is whole', async () => {
    const { url } = await open({ s: { count } })
    const response = await fetch(`${url}/s/count`, { method: 'POST', headers: JSON_TYPE, body: '[3]' })
    expect(response.headers.get('content-type')).toBe('application/x-ndjson')
    expect((await response.text()).trim().split('\n')).toEqual([
      '{"message":1}',
      '{"message":2}',
      '{"message":3}',
      '{"end":true}',
    ])
  })

  it('is sent as server-sent events to a client that accepts them', async () => {
    const { url } = await open({ s: { count } })
    const headers = { ...JSON_TYPE, accept: 'text/event-stream' }
    const response = await fetch(`${url}/s/count`, { method: 'POST', headers, body: '[2]' })
    expect(response.headers.get('content-type')).toBe('text/event-stream')
    expect(response.headers.get('x-accel-buffering')).toBe('no')
    expect(await response.text()).toBe('data: 1\n\ndata: 2\n\nevent: end\ndata:\n\n')
  })

  it('ends with the error of its handler', async () => {
    const { url, server } = await open({
      s: {
        async *fail() {
          yield 1
          throw new FenbuError('SHOP_BROKEN', 'unknown', 'broken')
        },
      },
    })
    const response = await fetch(`${url}/s/fail`, { method: 'POST', headers: JSON_TYPE })
    const lines = (await response.text())
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown)
    expect(lines).toEqual([
      { message: 1 },
      { error: { code: 'SHOP_BROKEN', outcome: 'unknown', message: 'broken' } },
    ])
    expect(server.inFlight).toBe(0)
  })

  it('ends its handler when the client stops reading', async () => {
    const ended = gate()
    const { url, server } = await open({
      s: {
        async *forever() {
          try {
            for (let i = 0; ; i++) {
              yield i
              await delay(1)
            }
          } finally {
            ended.open()
          }
        },
      },
    })
    const leave = new AbortController()
    const response = await fetch(`${url}/s/forever`, {
      method: 'POST',
      headers: JSON_TYPE,
      signal: leave.signal,
    })
    await response.body!.getReader().read()
    leave.abort()
    await ended.opened
    await expect.poll(() => server.inFlight).toBe(0)
  })
})

describe('beside calls', () => {
  it('/ lists what can be called, with what is known of it', async () => {
    const { url, server } = await open({})
    const stock = defineService('stock', {
      version: '1.2.0',
      methods: {
        take: { input: [z.string()], output: z.number(), idempotent: true },
        watch: { stream: z.number() },
      },
    })
    await server.provide(stock, { take: () => 1, async *watch() {} })
    const { body } = await ask(url)
    expect(body).toMatchObject({
      services: expect.arrayContaining([
        {
          service: 'stock',
          group: 'default',
          version: '1.2.0',
          methods: [
            {
              name: 'take',
              idempotent: true,
              kind: 'value',
              input: [{ vendor: 'zod', jsonSchema: expect.objectContaining({ type: 'string' }) }],
              output: { vendor: 'zod', jsonSchema: expect.objectContaining({ type: 'number' }) },
            },
            expect.objectContaining({ name: 'watch', idempotent: false, kind: 'stream', input: [] }),
          ],
        },
      ]),
    })
  })

  it('/health reports readiness, and a drain finishes the calls in flight', async () => {
    const [running, over] = [gate(), gate()]
    const { url, post, server } = await open({
      slow: {
        wait: async () => {
          running.open()
          await over.opened
          return 'done'
        },
      },
    })
    expect(await ask(`${url}/health`)).toMatchObject({ status: 200, body: { status: 'serving' } })
    expect(await ask(`${url}/health/live`)).toMatchObject({ status: 200 })
    const inFlight = post('/slow/wait')
    await running.opened
    const drained = server.drain()
    over.open()
    expect(await inFlight).toMatchObject({ status: 200, body: 'done' })
    await drained
    await expect(ask(`${url}/health`)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } })
  })

  it('HTTP and the binary protocol reach the same services', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { http: {} })
    await server.provide('echo', echo)
    expect(await callFrom(registry).invoke('echo', 'same', [1])).toEqual([1])
    const url = `http://127.0.0.1:${server.httpAddress!.port}/echo/same`
    expect((await ask(url, { method: 'POST', headers: JSON_TYPE, body: '[1]' })).body).toEqual([1])
  })
})
