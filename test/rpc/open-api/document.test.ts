import { channel } from 'node:diagnostics_channel'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { defineService, openApi } from '../../../src/rpc/index.ts'
import { atEnd, serve } from '../fixture.ts'
import { incomplete, recursive } from './awkward.ts'
import { openShop, orders, stock } from './shop.ts'

const named = (name) => ({ $ref: `#/components/schemas/${name}` })
const json = ({ content }) => content['application/json'].schema

function warnings() {
  const problems = []
  const collect = ({ fields }) => fields.type === 'FenbuOpenApi' && problems.push(fields.problem)
  channel('fenbu:log').subscribe(collect)
  atEnd(() => channel('fenbu:log').unsubscribe(collect))
  return problems
}

async function endpoint(options = {}) {
  const server = await serve(undefined, { http: { port: 0 }, ...options })
  const get = (path) => fetch(`http://127.0.0.1:${server.httpAddress.port}${path}`)
  return { server, get, read: async (path) => (await get(path)).json() }
}

it('describes arguments, results, declared errors and streams', () => {
  const warned = warnings()
  const { paths, components, ...rest } = openApi([orders, stock])
  const { post: buy } = paths['/order/buy']

  expect(json(buy.requestBody)).toMatchObject({
    prefixItems: [{ type: 'string' }, { type: 'integer', default: 1 }],
    minItems: 1,
    maxItems: 2,
  })
  expect(json(buy.responses[200])).toMatchObject(named('Order'))
  expect(json(buy.responses[404]).anyOf).toEqual([named('ShopUnknownItem'), named('FenbuError')])
  expect(json(buy.responses[409]).anyOf).toEqual([named('ShopSoldOut'), named('FenbuError')])
  expect(components.schemas.ShopSoldOut).toMatchObject({
    properties: { code: { const: 'SHOP_SOLD_OUT' }, details: { required: ['left'] } },
    required: ['code', 'message', 'outcome', 'details'],
  })

  expect(json(paths['/order/find'].post.responses[200]).anyOf).toContainEqual({ type: 'null' })
  expect(json(paths['/stock/restock'].post.requestBody).required).toEqual(['item', 'quantity'])
  expect(paths['/stock/catalogue'].post).not.toHaveProperty('requestBody')
  expect(Object.keys(paths['/order/watch'].post.responses[200].content)).toEqual([
    'application/x-ndjson',
    'text/event-stream',
  ])
  expect([rest['x-problems'], warned]).toEqual([undefined, []])
})

it('the endpoint serves that document, and requires its token for it', async () => {
  const { url, document } = await openShop()
  expect(document).toEqual({ ...openApi([orders, stock]), security: [{ token: [] }] })
  expect((await fetch(`${url}/openapi.json`)).status).toBe(401)
})

it('makes components of recursive and named schemas, and leaves data alone', () => {
  const { paths, components } = openApi(recursive)
  const [root, , , odd] = Object.values(paths).map(({ post }) => post)

  expect(json(root.requestBody)).toEqual(named('TreeRootArgument1'))
  expect(components.schemas.TreeRootArgument1.properties.children.items).toEqual(named('TreeRootArgument1'))
  expect([components.schemas.Page.required, components.schemas.Page2.required]).toEqual([undefined, ['size']])
  expect(json(odd.responses[200]).default).toEqual({ $ref: '#' })
  expect(JSON.stringify(components)).not.toContain('$defs')
})

it('reports what it cannot describe, and keeps the rest of that schema', () => {
  const warned = warnings()
  const document = openApi(incomplete)

  expect(document['x-problems']).toEqual([
    expect.stringMatching(/^event\.get argument 1 .* valibot does not implement Standard JSON Schema$/),
    expect.stringMatching(/^event\.get result .*Date/),
    expect.stringMatching(/^event\.follow is left out/),
  ])
  expect(warned).toEqual([expect.stringContaining(document['x-problems'].join('; '))])
  expect(Object.keys(document.paths)).toEqual(['/event/get', '/event/count'])
  expect(json(document.paths['/event/get'].post.responses[200])).toMatchObject({
    properties: { name: { type: 'string' }, at: {} },
    description: expect.stringContaining('Date'),
  })
})

it('the endpoint reports such schemas in both of its descriptions', async () => {
  const { server, read } = await endpoint()
  await server.provide(incomplete, { get() {}, follow() {}, count() {} })
  await server.provide('plain', { echo: (value) => value })

  expect((await read('/')).services[0].methods[0]).toMatchObject({
    input: [{ vendor: 'valibot', problem: expect.stringContaining('Standard JSON Schema') }],
    output: { problem: expect.stringContaining('Date'), jsonSchema: { required: ['name', 'at'] } },
  })
  const document = await read('/openapi.json')
  expect(document['x-problems']).toHaveLength(4)
  expect(document['x-problems'][3]).toMatch(/^plain has no schemas/)
  expect(document.paths).toHaveProperty(['/plain/echo'])
})

it('the endpoint describes the version and group that a call would reach, and names the others', async () => {
  const { server, get, read } = await endpoint()
  const price = (version) => defineService('price', { version, methods: { get: { output: z.number() } } })
  await server.provide(price('2.0.0'), { get: () => 2 })
  await server.provide(price('1.1.0'), { get: () => 1 })
  await server.provide(price('1.2.0'), { get: () => 1 }, { group: 'blue' })

  const document = await read('/openapi.json')
  const others = await Promise.all(document['x-problems'].map((text) => read(/\/openapi\S+/.exec(text)[0])))
  expect([document, ...others].map(({ info }) => info.version)).toEqual(['1.1.0', '2.0.0', '1.2.0'])
  expect((await get('/openapi.json?version=newest')).status).toBe(400)
})

it.each(['/', '/openapi.json'])('GET %s is 404 with reflection: false', async (path) => {
  const { server, get } = await endpoint({ reflection: false })
  await server.provide('plain', { echo: (value) => value })
  expect((await get(path)).status).toBe(404)
})

it.each([[undefined], ['order'], [[null]], [{ name: 'order' }], [[orders, orders]]])(
  'refuses %j',
  (given) => {
    expect(() => openApi(given)).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
  },
)

it('bounds a tuple with maxItems, which every generator reads', () => {
  const output = z.object({ point: z.tuple([z.number(), z.number()]) })
  const { paths } = openApi(defineService('geo', { methods: { at: { output } } }))
  const { point } = json(paths['/geo/at'].post.responses[200]).properties
  expect(point).toMatchObject({ type: 'array', maxItems: 2 })
  expect(point).not.toHaveProperty('items')
})
