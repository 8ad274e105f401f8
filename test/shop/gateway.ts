import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { beforeAll, expect, test } from 'vitest'
import { fenbu } from '../tools/cli/command-line.ts'
import { type OpenShop, STOCK } from './open-shop.ts'

interface Reply {
  readonly status: number
  readonly body: {
    readonly id?: string
    readonly error?: { readonly code: string; readonly message: string }
  }
}

export function describeGateway(shop: () => OpenShop): void {
  let gateway: string

  beforeAll(() => {
    gateway = shop().url
  })

  async function order(body: unknown, headers: Record<string, string> = {}): Promise<Reply> {
    const response = await fetch(`${gateway}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    })
    return { status: response.status, body: (await response.json()) as Reply['body'] }
  }

  test('accepts the order of the printed curl command', async () => {
    const { status, body } = await order({ item: 'HHKB键盘' })
    expect(status).toBe(201)
    expect(body).toMatchObject({ item: 'HHKB键盘', quantity: 1, status: 'confirmed' })
    const found = await fetch(`${gateway}/orders/${body.id}`)
    expect(await found.json()).toEqual(body)
  })

  test('is not needed to order: the command line calls a provider that it finds in the registry', async () => {
    const { coordination } = (await (await fetch(`${gateway}/health`)).json()) as {
      coordination: { url: string }
    }
    const { stdout, stderr } = await fenbu(
      'call',
      'order',
      'buy',
      '"HHKB键盘"',
      '--registry',
      coordination.url,
    )
    expect(stderr).toBe('')
    expect(JSON.parse(stdout)).toMatchObject({ item: 'HHKB键盘', quantity: 1, status: 'confirmed' })
  })

  test('answers a repeated request id with the same order, and deducts stock once', async () => {
    const left = await stockOf('人体工学鼠标')
    const wanted = { item: '人体工学鼠标', quantity: 2, requestId: 'twice' }
    const [first, second] = await Promise.all([order(wanted), order(wanted)])
    const third = await order({ item: '人体工学鼠标', quantity: 2 }, { 'idempotency-key': 'twice' })
    expect(first).toMatchObject({ status: 201, body: { id: 'twice' } })
    expect(second.body).toEqual(first.body)
    expect(third.body).toEqual(first.body)
    // The deduction of the slower request is compensated.
    await expect.poll(() => stockOf('人体工学鼠标')).toBe(left - 2)
  })

  test('refuses what is sold out with 409, again and again', async () => {
    const wanted = { item: '静电容键帽', quantity: STOCK + 1, requestId: 'too-many' }
    expect(await order(wanted)).toMatchObject({ status: 409, body: { id: 'too-many', status: 'sold-out' } })
    expect(await order(wanted)).toMatchObject({ status: 409, body: { id: 'too-many', status: 'sold-out' } })
  })

  test.each([
    ['an unknown item', { item: '不存在' }, 404, 'SHOP_UNKNOWN_ITEM'],
    ['no item', {}, 400, 'SHOP_INVALID'],
    ['a quantity of 0', { item: 'HHKB键盘', quantity: 0 }, 400, 'SHOP_INVALID'],
    ['half a piece', { item: 'HHKB键盘', quantity: 0.5 }, 400, 'SHOP_INVALID'],
    ['a path as request id', { item: 'HHKB键盘', requestId: '../x' }, 400, 'SHOP_INVALID'],
    ['a misspelled field', { item: 'HHKB键盘', quantitty: 2 }, 400, 'SHOP_INVALID'],
    ['a list', ['HHKB键盘'], 400, 'SHOP_INVALID'],
    ['broken JSON', '{"item":', 400, 'HTTP_NOT_JSON'],
    ['a body above the limit', { item: 'x'.repeat(10_000) }, 413, 'HTTP_TOO_LARGE'],
  ])('refuses %s', async (_what, body, status, code) => {
    const reply = await order(body)
    expect(reply).toMatchObject({ status, body: { error: { code } } })
    expect(reply.body.error?.message.length).toBeGreaterThan(20)
  })

  test('refuses another order under a request id that was used', async () => {
    await order({ item: 'HHKB键盘', requestId: 'reused' })
    const reply = await order({ item: '静电容键帽', requestId: 'reused' })
    const code = 'SHOP_REQUEST_ID_REUSED'
    expect(reply).toMatchObject({ status: 422, body: { error: { code } } })
  })

  test('refuses a content type other than JSON, so that no cross-site form can order', async () => {
    const reply = await order({ item: 'HHKB键盘' }, { 'content-type': 'text/plain' })
    expect(reply).toMatchObject({ status: 415, body: { error: { code: 'HTTP_NOT_JSON' } } })
  })

  test('refuses an endless body as soon as it is too long', async () => {
    const status = await new Promise<number | undefined>((resolve, reject) => {
      const upload = request(`${gateway}/orders`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'transfer-encoding': 'chunked' },
      })
      upload.on('response', (response) => resolve(response.resume().statusCode))
      upload.on('error', reject)
      upload.write(' '.repeat(8_192))
    })
    expect(status).toBe(413)
  })

  test('refuses unknown routes and methods', async () => {
    expect((await fetch(`${gateway}/nothing`)).status).toBe(404)
    expect((await fetch(`${gateway}/orders/unknown`)).status).toBe(404)
    expect((await fetch(`${gateway}/stock/%E4`)).status).toBe(400)
    const wrong = await fetch(`${gateway}/orders`, { method: 'DELETE' })
    expect([wrong.status, wrong.headers.get('allow')]).toEqual([405, 'POST'])
  })

  test('answers hostile requests with an error of its own or none, and goes on', async () => {
    const json = (body: string): string =>
      `POST /orders HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`
    const hostile = [
      ...[
        '/stock/%',
        '/stock/%E0%A4%A',
        '/orders/%00',
        '/orders/..%2f..%2f',
        '//',
        'http://[',
        '*',
        '/price/__proto__',
      ].map((path) => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`),
      ...[
        'null',
        '[]',
        '{"__proto__":{"item":"HHKB键盘"}}',
        '{"item":"__proto__"}',
        '{"item":"HHKB键盘","quantity":1e400}',
        '{"item":"\\ud800","requestId":"\\u0000\\r\\nx: y"}',
        '['.repeat(4_000),
      ].map(json),
      'POST /orders HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n',
      'POST /orders HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n{}',
      'POST /orders HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nIdempotency-Key: \xff\x01\r\nContent-Length: 2\r\n\r\n{}',
      `GET /health HTTP/1.1\r\nHost: x\r\nx: ${'y'.repeat(20_000)}\r\n\r\n`,
      'BREW /health HTTP/1.1\r\nHost: x\r\n\r\n',
      'GET /health HTTP/9.9\r\n\r\n',
      '\x16\x03\x01 not HTTP at all\r\n\r\n',
    ]
    for (const bytes of hostile) {
      const answer = await answerTo(bytes)
      expect(answer, bytes.slice(0, 60)).toMatch(/^$|^HTTP\/1\.1 4\d\d /)
    }
    expect((await fetch(`${gateway}/health`)).status).toBe(200)
  })

  /** Sends raw bytes and returns the first chunk of the response, or an empty string if the connection closes. */
  async function answerTo(bytes: string): Promise<string> {
    const { hostname, port } = new URL(gateway)
    const socket = connect(Number(port), hostname)
    socket.on('error', () => socket.destroy())
    const said = Promise.race([
      once(socket, 'data').then(([piece]) => String(piece)),
      once(socket, 'close').then(() => ''),
    ])
    socket.write(bytes.includes('\xff') ? Buffer.from(bytes, 'latin1') : bytes)
    try {
      return await said
    } finally {
      socket.destroy()
    }
  }

  test('prints a call trace: lookup, chosen instance, attempts, result, slowest hop', () => {
    const { stdout } = shop().program
    expect(stdout).toMatch(/gateway calls order\.buy/)
    expect(stdout).toMatch(/lookup +2 instances of order, live list, [\d.]+ ms/)
    expect(stdout).toMatch(/chosen +order-[12]\/\d+ at 127\.0\.0\.1:\d+/)
    expect(stdout).toMatch(/attempt 1 +ok after/)
    expect(stdout).toMatch(/order-[12] calls stock\.take[\s\S]+chosen +stock-[12]\/\d+ at/)
    expect(stdout).toMatch(/The slowest hop: .+, [\d.]+ ms/)
  })

  async function stockOf(item: string): Promise<number> {
    const response = await fetch(`${gateway}/stock/${encodeURIComponent(item)}`)
    return ((await response.json()) as { left: number }).left
  }
}
