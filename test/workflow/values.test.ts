// Values keep their members, or are refused.
import { expect, it, vi } from 'vitest'
import { codecNamed } from '../../src/platform/host/codecs/index.ts'
import { decode, encode } from '../../src/workflow/values.ts'
import { HOUR_MS, open, runOnce } from './setup.ts'

class Order {
  id = 7
  #total = 100
  get total() {
    return this.#total
  }
}

class GiftOrder extends Order {}

/** An array as postgres-js returns it. */
const resultOf = (rows, count) =>
  Object.defineProperties(rows, { count: { value: count }, command: { value: 'UPDATE' } })

it('an instance whose getter would be lost is refused as an input or a signal, and makes a run stuck as a result', async () => {
  const order = (await open()).define('order', (flow) => flow.waitFor('paid'))
  await order.start(1)
  const refusal = {
    code: 'WORKFLOW_VALUE_INVALID',
    message: expect.stringMatching(/orders\[0\] is of the type GiftOrder.*getter total/),
  }
  const value = { orders: [new GiftOrder()] }
  await expect(order.start(2, value)).rejects.toMatchObject(refusal)
  await expect(order.signal(1, 'paid', value)).rejects.toMatchObject(refusal)
  expect(await runOnce((flow) => flow.step('load', () => value))).toMatchObject({
    state: 'stuck',
    problem: refusal,
  })
})

it.each([
  ['has a getter', new Order()],
  ['is too large', 'x'.repeat(300_000)],
])('a job without operations is not repeated because its result %s', async (_, result) => {
  const workflows = await open()
  const send = vi.fn(() => result)
  const mail = workflows.define('mail', send)
  await mail.start(1)
  await workflows.advance(HOUR_MS)
  expect(send).toHaveBeenCalledOnce()
  expect(await mail.status(1)).toMatchObject({
    state: 'stuck',
    problem: { message: expect.stringContaining('is not repeated') },
  })
})

it('fields, own getters and the result of toJSON are stored', () => {
  const entity = new (class {
    id = 1
    save() {}
  })()
  const converted = Object.assign(new Order(), { toJSON: () => ({ total: 100 }) })
  const literal = {
    get total() {
      return 5
    },
  }
  expect(decode(encode('it', [entity, converted, literal]))).toEqual([
    { id: 1 },
    { total: 100 },
    { total: 5 },
  ])
})

it('plain data that looks like the result of a driver keeps all its members', () => {
  const value = { command: 'x', oid: 1, rows: [], fields: [], columnTypes: [], rowsAffected: 0, note: 'kept' }
  expect(decode(encode('it', { value }))).toEqual({ value })
})

it('a result of pg whose names Knex has put into camel case is stored without its parsers', () => {
  const data = { command: 'INSERT', rowCount: 1, oid: 0, rows: [], fields: [] }
  expect(decode(encode('it', { ...data, Types: { getTypeParser() {} }, rowAsArray: false }))).toEqual(data)
})

it('results of postgres-js keep their count wherever they are', () => {
  const value = {
    lists: [[], resultOf([{ tags: [] }], 1)],
    map: new Map([[[], resultOf([], 2)]]),
    set: new Set([resultOf([], 3)]),
  }
  const { lists, map, set } = decode(encode('it', value))
  expect([...lists, ...map.values(), ...set].map(({ count }) => count)).toEqual([undefined, 1, 2, 3])
})

it('version 1 of a stored result of postgres-js is read, and its reader gets the rows of version 2', () => {
  const stored = 'yQAAADEDkrFmZW5idTpwb3N0Z3Jlcy1qc5KRgaJpZAeCpWNvdW50Aadjb21tYW5kplVQREFURQ=='
  expect([decode(stored).count, [...decode(stored)]]).toEqual([1, [{ id: 7 }]])

  const bytes = Buffer.from(encode('it', { count: 'own', result: resultOf([{ id: 7 }], 1) }), 'base64')
  const [value, { count, command }] = codecNamed('messagepack')
    .decode(bytes, 0, bytes.length)
    .get('fenbu:postgres-js')
  Object.defineProperties(value, { count: { value: count }, command: { value: command } })
  expect(value).toEqual({ count: 'own', result: [{ id: 7 }] })
})
