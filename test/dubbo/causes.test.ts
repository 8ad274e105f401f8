import { expect, it } from 'vitest'
import { createDubboClient, createDubboServer, JavaException } from '../../src/dubbo/index.ts'
import { exceptionFrom } from '../../src/dubbo/types/from-java.ts'
import { JavaTypes } from '../../src/dubbo/types/java-types.ts'
import { decodeTriple, encodeTriple } from '../../src/dubbo/wire/triple.ts'
import { FenbuError } from '../../src/platform/base/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { exchange } from './recording.ts'
import { kept } from './stand-ins.ts'

const java = (message, cause?) =>
  new JavaException('demo.Refused', message, { cause, fields: { at: message } })
const HIDDEN = 'java.lang.RuntimeException: RPC_INTERNAL: the provider does not disclose this cause'

/** The exception that a consumer receives, and its causes. */
async function chainFor(thrown) {
  const server = kept(await createDubboServer())
  await server.provide('demo.Stock', { take: () => Promise.reject(thrown) }, { version: '1.0.0' })
  const registry = kept(await openRegistry(`static:demo.Stock=127.0.0.1:${server.address.port}`))
  const client = kept(createDubboClient({ registry, timeoutMs: 60_000 }))
  const chain = []
  const stock = client.service('demo.Stock', { version: '*' })
  for (let next = await stock.take().catch((error) => error); next; next = next.cause) chain.push(next)
  return chain
}

it('sends a chain of causes with their classes and fields', async () => {
  const chain = await chainFor(java('a', java('b', java('c'))))
  expect(chain.map(({ details }) => details)).toEqual(['a', 'b', 'c'].map((message) => java(message).details))
})

it.each([
  ['a plain error', new Error('secret', { cause: java('secret') }), [HIDDEN]],
  ['a string', 'secret', [HIDDEN]],
  ['null', null, []],
  [
    'a FenbuError',
    new FenbuError('STOCK_EMPTY', 'executed', 'sold out', { cause: new Error('secret') }),
    ['java.lang.RuntimeException: STOCK_EMPTY: sold out'],
  ],
])('discloses of %s as a cause only what it would if it were thrown', async (_what, cause, expected) => {
  const [, ...causes] = await chainFor(java('a', cause))
  expect(causes.map(({ message }) => message)).toEqual(expected)
})

it('ends a cyclic chain, and a long one', async () => {
  const inner = java('b')
  const outer = java('a', inner)
  inner.cause = outer
  expect(await chainFor(outer)).toHaveLength(2)
  const long = Array.from({ length: 100 }).reduce((cause) => java('a', cause), undefined)
  expect(await chainFor(long)).toHaveLength(16)
})

it.each([
  ['java.lang.NullPointerException', 'java.lang.NullPointerException: b'],
  ['demo.Refused', 'demo.Refused: b'],
  ['demo.Declared', 'demo.Declared: b'],
  ['java.sql.SQLException', 'java.lang.RuntimeException: java.sql.SQLException: b'],
])('sends a Java caller the cause %s as %s', async (javaClass, expected) => {
  const server = kept(await createDubboServer({ classes: { 'demo.Declared': {} } }))
  await server.provide('demo.Stock', {
    take: () => Promise.reject(java('a', new JavaException(javaClass, 'b'))),
  })
  const headers = { ':method': 'POST', ':path': '/demo.Stock/take', 'content-type': 'application/grpc' }
  const { body } = await exchange(server.address.port, headers, encodeTriple({ values: [], types: [] }))
  const [exception] = decodeTriple(Buffer.from(body, 'base64')).values
  expect(exceptionFrom(exception, new JavaTypes('test', {})).cause.message).toBe(expected)
})
