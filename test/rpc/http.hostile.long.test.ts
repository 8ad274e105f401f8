import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'
import { currentCall, type HttpOptions, type RpcServerOptions } from '../../src/rpc/index.ts'
import { atEnd, gate, serve } from './fixture.ts'

async function open(http: HttpOptions = {}, options: RpcServerOptions = {}): Promise<number> {
  const server = await serve(undefined, { ...options, http })
  await server.provide('echo', {
    same: (...args: unknown[]) => args,
    principal: () => currentCall().principal ?? null,
    never: () => new Promise(() => {}),
  })
  return server.httpAddress!.port
}

interface Given {
  readonly method?: string
  readonly path?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
}

interface Answer {
  readonly status: number
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: string
}

/** Sends a request without the validation of fetch. */
async function send(
  port: number,
  { method = 'POST', path = '/echo/same', headers = {}, body }: Given,
): Promise<Answer> {
  const sent = request({
    port,
    host: '127.0.0.1',
    method,
    path,
    agent: false,
    headers: { 'content-type': 'application/json', ...headers },
  })
  sent.end(body)
  const [response] = await once(sent, 'response')
  return { status: response.statusCode, headers: response.headers, body: await text(response) }
}

/** Sends bytes as they are and resolves with all that comes until the server closes. */
async function raw(port: number, bytes: string): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  atEnd(() => socket.destroy())
  socket.on('error', () => {})
  socket.write(bytes)
  let answer = ''
  socket.on('data', (chunk) => {
    answer += chunk.toString()
  })
  await once(socket, 'close')
  return answer
}

async function stillServes(port: number): Promise<void> {
  expect(await send(port, { body: '[1]' })).toMatchObject({ status: 200, body: '[1]' })
}

describe('a request that is not a valid call', () => {
  it.each<[string, Given, number, string]>([
    [
      'a form, which any page may send',
      { headers: { 'content-type': 'text/plain' }, body: '[1]' },
      415,
      'RPC_REQUEST_INVALID',
    ],
    ['a body that is no JSON', { body: '[1' }, 400, 'RPC_BODY_INVALID'],
    ['a key __proto__', { body: '[{"__proto__":{"admin":true}}]' }, 400, 'RPC_BODY_INVALID'],
    ['an escaped key __proto__', { body: '[{"\\u005f_proto__":1}]' }, 400, 'RPC_BODY_INVALID'],
    ['a million nested arrays', { body: '['.repeat(1_000_000) }, 400, 'RPC_BODY_INVALID'],
    [
      'bytes that are no UTF-8',
      { body: Buffer.from([0x22, 0xff, 0x22]) as unknown as string },
      400,
      'RPC_BODY_INVALID',
    ],
    ['a body above the limit', { body: `"${'x'.repeat(2_000_000)}"` }, 413, 'RPC_PAYLOAD_TOO_LARGE'],
    [
      'a body that only announces its length',
      { headers: { 'content-length': '100000000000' } },
      413,
      'RPC_PAYLOAD_TOO_LARGE',
    ],
    ['a path with three parts', { path: '/echo/same/x' }, 404, 'RPC_REQUEST_INVALID'],
    ['a path of broken escapes', { path: '/echo/%ff' }, 400, 'RPC_REQUEST_INVALID'],
    ['a name without end', { path: `/echo/${'x'.repeat(5_000)}` }, 400, 'RPC_REQUEST_INVALID'],
    ['another method', { method: 'DELETE' }, 405, 'RPC_REQUEST_INVALID'],
    ['GET of a method', { method: 'GET' }, 405, 'RPC_REQUEST_INVALID'],
    [
      'a name of the service that is no range',
      { path: '/echo/same?version=%5E%5E' },
      404,
      'RPC_NO_SUCH_SERVICE',
    ],
    ['metadata __proto__', { headers: { 'metadata-__proto__': 'x' } }, 400, 'RPC_METADATA_INVALID'],
    [
      'metadata above the bound',
      { headers: { 'metadata-a': 'x'.repeat(9_000) } },
      400,
      'RPC_METADATA_INVALID',
    ],
    ['the host of another page', { headers: { host: 'evil.example' } }, 421, 'RPC_REQUEST_INVALID'],
  ])('gets an error: %s', async (_title, given, status, code) => {
    const port = await open()
    const answer = await send(port, given)
    expect(answer.status).toBe(status)
    expect(JSON.parse(answer.body)).toMatchObject({ code, outcome: 'not-executed' })
    await stillServes(port)
  })

  it('has no more headers than the bound', async () => {
    const port = await open()
    const answer = await raw(port, `GET / HTTP/1.1\r\nhost: localhost\r\nx: ${'x'.repeat(20_000)}\r\n\r\n`)
    expect(answer).toMatch(/^HTTP\/1\.1 431 /)
    await stillServes(port)
  })

  const POST = 'POST /echo/same HTTP/1.1\r\nhost: localhost\r\n'
  const JSON_TYPE = 'content-type: application/json\r\n'
  const NEXT = 'GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n'

  /** What a proxy in front may take for one request and this server for two, or the other way round. */
  it.each<[string, string]>([
    ['a length and chunks', `${POST}content-length: 3\r\ntransfer-encoding: chunked\r\n\r\n[1]`],
    ['two lengths', `${POST}content-length: 3\r\ncontent-length: 30\r\n\r\n[1]${NEXT}`],
    ['a list of lengths', `${POST}content-length: 3, 3\r\n\r\n[1]${NEXT}`],
    ['a negative length', `${POST}content-length: -3\r\n\r\n[1]${NEXT}`],
    ['a length with a sign', `${POST}content-length: +3\r\n\r\n[1]${NEXT}`],
    ['a length in hexadecimal', `${POST}content-length: 0x3\r\n\r\n[1]${NEXT}`],
    ['a length beyond 64 bits', `${POST}content-length: 99999999999999999999999\r\n\r\n[1]`],
    ['a space before the colon of its length', `${POST}content-length : 3\r\n\r\n[1]${NEXT}`],
    [
      'chunks that are not the last coding',
      `${POST}transfer-encoding: chunked, gzip\r\n\r\n3\r\n[1]\r\n0\r\n\r\n`,
    ],
    ['an unknown coding', `${POST}${JSON_TYPE}transfer-encoding: xchunked\r\n\r\n3\r\n[1]\r\n0\r\n\r\n`],
    [
      'a chunk of a negative size',
      `${POST}${JSON_TYPE}transfer-encoding: chunked\r\n\r\n-3\r\n[1]\r\n0\r\n\r\n`,
    ],
    [
      'a chunk beyond 64 bits',
      `${POST}${JSON_TYPE}transfer-encoding: chunked\r\n\r\nfffffffffffffffff\r\n[1]`,
    ],
    [
      'a chunk that is longer than declared',
      `${POST}${JSON_TYPE}transfer-encoding: chunked\r\n\r\n2\r\n[1]\r\n0\r\n\r\n`,
    ],
    ['a folded header', `${POST}a: b\r\n c: d\r\n\r\n${NEXT}`],
    ['a header with a zero byte', `${POST}a: b\0c\r\n\r\n${NEXT}`],
    ['no host', 'POST /echo/same HTTP/1.1\r\n\r\n'],
    ['lines that end with a carriage return', `POST /echo/same HTTP/1.1\rhost: localhost\r\r`],
    ['HTTP/2 without being asked', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'],
    ['a tunnel', 'CONNECT localhost:22 HTTP/1.1\r\nhost: localhost\r\n\r\n'],
  ])('that has %s is rejected, and so is everything after it', async (_what, bytes) => {
    const port = await open()
    const answer = await raw(port, bytes)
    expect(answer).toMatch(/^(HTTP\/1\.1 (4\d\d|5\d\d) .*)?/s)
    expect(answer).not.toContain(' 200 OK')
    await stillServes(port)
  })

  it.each([
    '/echo/..%2fsame',
    '/%2e%2e/echo',
    '/echo/same%00',
    '/echo//same',
    '//evil.example/echo/same',
    '///echo/same',
    '/__proto__/toString',
    '/constructor/constructor',
    '/echo/__proto__',
    '/echo/constructor',
    '/echo/toString',
    '/echo/%5f%5fproto%5f%5f',
    '/echo/s%61me/..',
  ])('for %s finds no method', async (path) => {
    const port = await open()
    const { status, body } = await send(port, { path, body: '[1]' })
    expect(status).toBe(404)
    expect(JSON.parse(body)).toMatchObject({ outcome: 'not-executed' })
    await stillServes(port)
  })

  it('is refused above a hundred headers, so that none is silently dropped', async () => {
    const port = await open()
    const headers = (count: number): Record<string, string> =>
      Object.fromEntries(Array.from({ length: count }, (_, i) => [`x-${i}`, 'x']))
    const answer = await raw(
      port,
      `${POST}${Object.entries(headers(100))
        .map(([name, value]) => `${name}: ${value}\r\n`)
        .join('')}\r\n`,
    )
    expect(answer).toMatch(/^HTTP\/1\.1 431 /)
    expect((await send(port, { headers: headers(90), body: '[1]' })).status).toBe(200)
  })

  it('ends within seconds if its headers never end', async () => {
    const port = await open()
    const answer = await raw(port, 'POST /echo/same HTTP/1.1\r\nhost: loc')
    expect(answer).toMatch(/^HTTP\/1\.1 408 /)
    await stillServes(port)
  })

  it('costs its sender the connection if too many are sent ahead', async () => {
    const port = await open()
    const one = 'POST /echo/never HTTP/1.1\r\nhost: localhost\r\n\r\n'
    expect(await raw(port, one.repeat(100))).toBe('')
    await stillServes(port)
  })
})

describe('requests that are sent ahead', () => {
  it('are served one after the other, in order', async () => {
    let running = 0
    let most = 0
    const server = await serve(undefined, { http: {} })
    await server.provide('echo', {
      async same(text: string) {
        most = Math.max(most, ++running)
        await new Promise((resolve) => setImmediate(resolve))
        running--
        return text
      },
    })
    const one = (text: string, more = ''): string =>
      `POST /echo/same HTTP/1.1\r\nhost: localhost\r\n${more}content-type: application/json\r\ncontent-length: 3\r\n\r\n"${text}"`
    const answer = await raw(
      server.httpAddress!.port,
      `${one('a')}${one('b')}${one('c', 'connection: close\r\n')}`,
    )
    expect(answer.match(/"[abc]"/g)).toEqual(['"a"', '"b"', '"c"'])
    expect(most).toBe(1)
  })

  it('never run once their connection is gone', async () => {
    const server = await serve(undefined, { http: {} })
    const [started, aborted] = [gate(), gate()]
    let calls = 0
    await server.provide('echo', {
      same() {
        calls++
        currentCall().signal.addEventListener('abort', () => aborted.open())
        started.open()
        return aborted.opened
      },
    })
    const socket = connect(server.httpAddress!.port, '127.0.0.1')
    atEnd(() => socket.destroy())
    socket.write('POST /echo/same HTTP/1.1\r\nhost: localhost\r\n\r\n'.repeat(20))
    await started.opened
    socket.destroy()
    await aborted.opened
    await expect.poll(() => server.inFlight).toBe(0)
    expect(calls).toBe(1)
  })
})

describe('bodies that never end', () => {
  it('have one bound together, and leave room when they go', async () => {
    // Sixteen bodies of this size exceed 64 MiB, and so determine the bound.
    const maxBodyBytes = 5 * 2 ** 20
    const port = await open({ maxBodyBytes })
    const head = `POST /echo/same HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${maxBodyBytes}\r\n\r\n`
    const unfinished = Buffer.from(head + 'x'.repeat(maxBodyBytes - 1))
    const held = Array.from({ length: 16 }, () => connect(port, '127.0.0.1'))
    for (const socket of held) {
      atEnd(() => socket.destroy())
      socket.write(unfinished)
    }
    const body = `"${'y'.repeat(900)}"`
    await expect.poll(async () => (await send(port, { body })).status).toBe(503)
    held[0].destroy()
    await expect.poll(async () => (await send(port, { body })).status).toBe(200)
  })
})

describe('a caller', () => {
  it('must be on this machine if there is no authentication', async () => {
    await expect(serve(undefined, { http: { host: '0.0.0.0' } })).rejects.toMatchObject({
      code: 'HOST_EXPOSED',
    })
  })

  it('is identified by a token, which only /health does not need', async () => {
    const authenticate: RpcServerOptions['authenticate'] = (credential) => {
      if (credential.type !== 'token') return undefined
      if (credential.token === 'broken') throw new Error('no database')
      return credential.token === 'right' ? 'alice' : undefined
    }
    const port = await open({ host: '0.0.0.0' }, { authenticate })
    const withToken = (token: string): Promise<Answer> =>
      send(port, { path: '/echo/principal', headers: { authorization: `Bearer ${token}` } })
    expect(await withToken('right')).toMatchObject({ status: 200, body: '"alice"' })
    for (const token of ['wrong', 'broken', ''])
      expect(await withToken(token)).toMatchObject({
        status: 401,
        headers: { 'www-authenticate': 'Bearer' },
        body: expect.stringContaining('RPC_UNAUTHENTICATED'),
      })
    for (const path of ['/', '/metrics']) expect((await send(port, { method: 'GET', path })).status).toBe(401)
    expect((await send(port, { method: 'GET', path: '/health' })).status).toBe(200)
  })

  const preflight: Given = {
    method: 'OPTIONS',
    headers: {
      origin: 'https://shop.example',
      'access-control-request-method': 'POST',
      'access-control-request-headers': 'content-type',
    },
  }

  it('is not a page of another origin', async () => {
    const port = await open()
    const answer = await send(port, preflight)
    expect(answer.status).toBe(405)
    expect(answer.headers).not.toHaveProperty('access-control-allow-origin')
  })

  it('calls without a body only from the same origin, a listed one, or outside a browser', async () => {
    let runs = 0
    const server = await serve(undefined, { http: { cors: { origins: ['https://shop.example'] } } })
    await server.provide('admin', { reset: () => ++runs })
    const own = `http://127.0.0.1:${server.httpAddress!.port}`
    const statusOf = async (headers) => {
      const response = await fetch(`${own}/admin/reset`, {
        method: 'POST',
        headers: { connection: 'close', ...headers },
      })
      await response.arrayBuffer()
      return response.status
    }
    for (const headers of [
      { origin: 'http://other.example', 'sec-fetch-site': 'cross-site' },
      { origin: 'http://127.0.0.1:1', 'sec-fetch-site': 'same-site' },
      { origin: 'http://other.example' },
      { origin: 'null' },
      { 'sec-fetch-site': 'cross-site' },
    ])
      expect(await statusOf(headers)).toBe(403)
    expect(runs).toBe(0)
    for (const headers of [
      {},
      { origin: own },
      { origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' },
      { origin: 'https://shop.example', 'sec-fetch-site': 'cross-site' },
    ])
      expect(await statusOf(headers)).toBe(200)
  })

  it('is a page whose origin is listed', async () => {
    const port = await open({ cors: { origins: ['https://shop.example'] } })
    const allowed = { 'access-control-allow-origin': 'https://shop.example' }
    expect(await send(port, preflight)).toMatchObject({ status: 204, headers: allowed })
    const { origin } = preflight.headers as { readonly origin: string }
    expect(await send(port, { headers: { origin }, body: '[]' })).toMatchObject({
      status: 200,
      headers: allowed,
    })
    const other = await send(port, { headers: { origin: 'https://evil.example' }, body: '[]' })
    expect(other.headers).not.toHaveProperty('access-control-allow-origin')
  })

  it.each([{ port: -1 }, { prot: 1 }, { cors: {} }, { timeoutMs: 0 }, { hosts: 'a' }])(
    'is not guessed: %o is refused',
    async (http) => {
      await expect(serve(undefined, { http: http as HttpOptions })).rejects.toMatchObject({
        code: expect.stringMatching(/^OPTION_/),
      })
    },
  )
})

describe('the server', () => {
  it('releases a call whose body stalls when the deadline passes', async () => {
    const server = await serve(undefined, { http: { timeoutMs: 100 } })
    const ran = gate()
    await server.provide('echo', { same: () => ran.open() })
    const head =
      'POST /echo/same HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 10\r\n\r\n[1'
    const socket = connect(server.httpAddress!.port, '127.0.0.1')
    atEnd(() => socket.destroy())
    socket.write(head)
    const [answer] = await once(socket, 'data')
    expect(String(answer)).toMatch(/^HTTP\/1\.1 504 .*not-executed/s)
    expect(server.inFlight).toBe(0)
  })
})
