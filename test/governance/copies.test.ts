import { expect, it } from 'vitest'
import { javaClassOf, javaObject } from '../../src/dubbo/index.ts'
import { govern } from '../../src/governance/index.ts'
import { VirtualPair } from '../rpc/virtual-pair.ts'

const product = () => ({
  price: { cents: 100 },
  tags: [new Set(['new'])],
  stock: new Map([['east', { count: 1 }]]),
  image: Buffer.from('png'),
  since: new Date(0),
})

function change({ price, tags, stock, image, since }) {
  price.cents = 50
  tags[0].clear()
  stock.get('east').count = 0
  image.fill(0)
  since.setTime(1)
}

const down = () => Promise.reject(new Error('down'))

it.each([
  ['a guard', 'last-good'],
  ['a guard', 'value'],
  ['an RPC client', 'last-good'],
  ['an RPC client', 'value'],
])('no caller of %s can change the %s fallback for the next', async (caller, type) => {
  let answer = product
  const read = () => answer()
  const fallback = type === 'value' ? { type, value: product() } : { type }
  const [guard, pair] = [govern({ fallback }), new VirtualPair({ read })]
  const proxy = pair.client.service('s', { fallback })
  const call = () =>
    caller === 'a guard' ? guard.run(read, type === 'value' ? {} : { key: 'tea' }) : pair.soon(proxy.read())
  change(await call())
  answer = down
  change(await call())
  expect(await call()).toEqual(product())
})

it('a copy keeps cycles, Java classes and instances of classes, and a frozen value its identity', async () => {
  const value = {
    url: new URL('http://shop/'),
    user: javaObject('demo.User', {}),
    ...JSON.parse('{"__proto__":1}'),
  }
  value.self = value
  const guard = govern({ mock: { type: 'value', value } })
  const copy = await guard.run(down)
  expect(copy).not.toBe(value)
  expect(copy.self).toBe(copy)
  expect(copy.url).toBe(value.url)
  expect(Object.keys(copy)).toEqual(Object.keys(value))
  expect(javaClassOf(copy.user)).toBe('demo.User')
  const none = Object.freeze({})
  expect(await govern({ fallback: { type: 'value', value: none } }).run(down)).toBe(none)
})
