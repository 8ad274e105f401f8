import { once } from 'node:events'
import { createServer } from 'node:http2'
import { expect, it, onTestFinished } from 'vitest'
import { objectNode } from '../../src/dubbo/hessian/value.ts'
import { createDubboClient, javaObject } from '../../src/dubbo/index.ts'
import { fromJava } from '../../src/dubbo/types/from-java.ts'
import { parseSignature, parseType } from '../../src/dubbo/types/java-type.ts'
import { JavaTypes } from '../../src/dubbo/types/java-types.ts'
import { toJava } from '../../src/dubbo/types/to-java.ts'
import { openRegistry } from '../../src/registry/index.ts'

const types = new JavaTypes('test', {
  classes: {
    'demo.Order': { id: 'long' },
    'demo.Result<T>': { data: 'T' },
    'demo.Page<K, V>': { last: 'K', rows: 'List<V>' },
  },
})
const sent = (value, type) => toJava(value, parseType(type), 'value', types)

it.each([
  ['public void pay(final Long id) throws Refused, java.io.IOException;', 'void pay(Long)'],
  ['String join(String... parts)', 'String join(String[])'],
  ['void save(List<? extends demo.Order> all, List<?> more)', 'void save(List<demo.Order>, List<Object>)'],
  ['CompletableFuture<demo.Order> find()', 'demo.Order find()'],
])('reads the signature %s as %s', (copied, plain) => {
  expect(parseSignature(plain)).toBeDefined()
  expect(parseSignature(copied)).toEqual(parseSignature(plain))
})

it.each(['void pay() throws', 'void pay(demo.Order. id)', 'T find()'])('refuses the signature %s', (text) => {
  expect(parseSignature(text)).toBeUndefined()
})

it('sends a subclass with the field types of the declared class', () => {
  const order = javaObject('demo.VipOrder', { id: '9007199254740993' })
  expect(sent(order, 'demo.Order')).toEqual(objectNode('demo.VipOrder', { id: 9007199254740993n }))
})

it.each([
  ['demo.Rows<Long>', [1], { kind: 'list', type: 'demo.Rows', items: [1n] }],
  ['demo.Tags', new Set([1]), { kind: 'list', type: 'demo.Tags', items: [1] }],
  [
    'demo.Index<Long, Double>',
    new Map([[1, 2]]),
    { kind: 'map', type: 'demo.Index', items: [1n, { kind: 'double' }] },
  ],
  ['demo.Reply<Long>', new Map([['a', 1]]), { kind: 'map', type: 'demo.Reply', items: ['a', 1] }],
  ['Stack<Long>', [1], { kind: 'list', type: 'java.util.Stack', items: [1n] }],
  ['java.util.concurrent.ConcurrentNavigableMap', {}, { type: 'java.util.concurrent.ConcurrentSkipListMap' }],
])('sends a collection as the declared %s', (type, value, expected) => {
  expect(sent(value, type)).toMatchObject(expected)
})

it('fills in the type arguments of a generic class', () => {
  const page = { last: 1, rows: [{ id: 2 }] }
  const [data] = sent({ data: page }, 'demo.Result<demo.Page<Long, demo.Order>>').items
  expect(data).toMatchObject({
    type: 'demo.Page',
    items: [1n, { items: [objectNode('demo.Order', { id: 2n })] }],
  })
  expect(sent({ data: 1 }, 'demo.Result')).toEqual(objectNode('demo.Result', { data: 1 }))
})

it.each([
  ['ZonedDateTime', '2024-02-29T08:05:00Z'],
  ['ZonedDateTime', '-0001-01-01T00:00:00.000000001+05:45:30[GMT+05:45:30]'],
  ['Duration', 'PT0S'],
  ['Duration', 'PT-0.000000001S'],
  ['Duration', 'PT2562047788015215H30M7.999999999S'],
  ['Duration', '-P1DT10M', 'PT-24H-10M'],
  ['Period', 'P0D'],
  ['ZoneOffset', '-00:00', 'Z'],
  ['YearMonth', '+10000-12'],
  ['Locale', 'zh_TW_#Hant'],
  ['Locale', ''],
  ['Locale', 'zh-hant_CN'],
  ['Locale', 'zh_cn'],
  ['Locale', 'en_USA'],
  ['BitSet', 0n],
  ['EnumSet<demo.Role>', new Set()],
  ['java.sql.Date', new Date(5)],
])('maps the %s %s in both directions', (type, value, normal = value) => {
  expect(fromJava(sent(value, type), 'value', types)).toEqual(normal)
})

it.each([
  ['+1000000000-12-31T23:59:59.999999999Z', 31556889864403199n, 999_999_999],
  ['-1000000000-01-01T00:00:00Z', -31557014167219200n, 0],
  ['+010000-01-01T00:00:00Z', 253402300800n, 0],
  ['1969-12-31T23:59:59.000000005Z', -1n, 5],
])('maps the Instant %s to its seconds and back', (text, seconds, nanos) => {
  const object = sent(text, 'Instant')
  expect([object.items, fromJava(object, 'value', types)]).toEqual([[seconds, nanos], text])
})

it.each([
  ['ZonedDateTime', '2024-02-29T08:05:00+08:00[Asia/Nowhere]'],
  ['OffsetDateTime', '2024-02-29T08:05:00+08:00[Asia/Shanghai]'],
  ['OffsetDateTime', '2023-02-29T08:05:00Z'],
  ['ZoneOffset', '+18:01'],
  ['Duration', 'PT'],
  ['Duration', 'PT2562047788015215H30M8S'],
  ['Period', 'P2147483648D'],
  ['Year', 2024.5],
  ['MonthDay', '--02-30'],
  ['Instant', '+1000000001-01-01T00:00:00Z'],
  ['Instant', '2100-02-29T00:00:00Z'],
  ['Locale', 'zh-CN'],
  ['EnumSet', ['ADMIN']],
  ['java.net.URI', { string: 'a:b' }],
  ['java.net.URI', ['a']],
  ['demo.Order', [1]],
])('refuses to send as %s the value %s', (type, value) => {
  expect(() => sent(value, type)).toThrow(expect.objectContaining({ code: 'DUBBO_TYPE_UNMAPPABLE' }))
})

it.each([
  ['unimplemented method:find', 'RPC_NO_SUCH_METHOD', 'overloaded'],
  [
    'Cannot invoke "java.util.List.iterator()" because "methodDescriptors" is null',
    'RPC_NO_SUCH_METHOD',
    'its name',
  ],
  ['Internal Server Error', 'RPC_INTERNAL', 'allow list'],
])('explains the Dubbo message %s', async (message, code, advice) => {
  const provider = createServer().listen(0, '127.0.0.1')
  provider.on('stream', (stream) =>
    stream.resume().respond({ 'grpc-status': '2', 'grpc-message': encodeURI(message) }, { endStream: true }),
  )
  await once(provider, 'listening')
  const registry = await openRegistry(`static:demo.Orders=127.0.0.1:${provider.address().port}`)
  const client = createDubboClient({ registry, timeoutMs: 30_000 })
  onTestFinished(async () => {
    for (const part of [client, registry, provider]) await part.close()
  })
  await expect(client.service('demo.Orders', { version: '*' }).find()).rejects.toMatchObject({
    code,
    message: expect.stringContaining(advice),
  })
})
