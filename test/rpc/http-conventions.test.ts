import { expect, it } from 'vitest'
import { currentCall, defineError } from '../../src/rpc/index.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const NotFound = defineError('SHOP_NOT_FOUND', { httpStatus: 404 })
const urlOf = (server, path) => `http://127.0.0.1:${server.httpAddress.port}${path}`

it.each([0, 1])(
  'a declared error has its status, also when it is replayed, with %i interceptors',
  async (length) => {
    const interceptors = Array.from({ length }, () => (_call, next) => next())
    const server = await serve(undefined, { http: { port: 0 }, interceptors })
    let runs = 0
    await server.provide(
      'order',
      { find: () => Promise.reject(NotFound(`run ${++runs}`)) },
      { deduplicate: {} },
    )
    const find = async (headers) => {
      const response = await fetch(urlOf(server, '/order/find'), {
        method: 'POST',
        body: '[]',
        headers: { 'content-type': 'application/json', ...headers },
      })
      return [response.status, (await response.json()).message]
    }

    expect(await find({})).toEqual([404, 'run 1'])
    expect(await find({ 'idempotency-key': 'a' })).toEqual([404, 'run 2'])
    expect(await find({ 'idempotency-key': 'a' })).toEqual([404, 'run 2'])
  },
)

it.each([200, 302, 600, '404'])('refuses the status %j', (httpStatus) => {
  expect(() => defineError('A', { httpStatus })).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
})

it('HEAD has the status of GET, and needs a token where GET does', async () => {
  const server = await serve(undefined, { http: { port: 0 }, authenticate: ({ token }) => token })
  const head = async (path, headers = {}) =>
    (await fetch(urlOf(server, path), { method: 'HEAD', headers })).status
  for (const path of ['/health', '/health/ready', '/health/live']) expect(await head(path)).toBe(200)
  expect(await head('/metrics')).toBe(401)
  expect(await head('/metrics', { authorization: 'Bearer a' })).toBe(200)
  expect(await head('/order/find', { authorization: 'Bearer a' })).toBe(405)
})

it("leaves out undefined metadata, and does not send the service's token in its place", async () => {
  const registry = new MemoryRegistry()
  const server = await serve(registry)
  const { registration } = await server.provide(
    'echo',
    { metadata: () => ({ ...currentCall().metadata }) },
    { metadata: { tag: undefined } },
  )
  expect(Object.keys(registration.instance.metadata)).toEqual([])

  const client = callFrom(registry, {
    interceptors: [(_call, next) => next({ metadata: { id: undefined } })],
  })
  const echo = client.service('echo', { metadata: { authorization: 'own', empty: '', tenant: undefined } })
  expect(await echo.metadata()).toEqual({ authorization: 'own', empty: '' })
  expect(await echo.with({ metadata: { authorization: undefined } }).metadata()).toEqual({ empty: '' })
})

it.each([
  [['https://shop.example'], 'https://shop.example', 'https://shop.example', 'true'],
  [['https://shop.example'], 'https://other.example', null, null],
  [['*'], 'https://other.example', '*', null],
  [['*', 'https://shop.example'], 'https://shop.example', 'https://shop.example', 'true'],
  [['*', 'https://shop.example'], 'https://other.example', '*', null],
])(
  'with the origins %j, %s is allowed as %s, with the credentials %s',
  async (origins, origin, ...expected) => {
    const server = await serve(undefined, { http: { port: 0, cors: { origins } } })
    await server.provide('cart', { size: () => 1 })

    for (const method of ['OPTIONS', 'POST']) {
      const { headers } = await fetch(urlOf(server, '/cart/size'), { method, headers: { origin } })
      expect(['origin', 'credentials'].map((name) => headers.get(`access-control-allow-${name}`))).toEqual(
        expected,
      )
    }
  },
)
