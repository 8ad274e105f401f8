import { Readable } from 'node:stream'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { stringifyJson } from '../../../src/platform/base/index.ts'

const SECRET = 'hunter2'

class Decimal {
  toJSON() {
    return '1.50'
  }
}

/** Like an entity of an ORM, whose own fields are internal state. */
class Entity {
  state = new Map([['self', this]])
  toJSON() {
    return { id: 1 }
  }
}

class Dto {
  id = 1
  note = undefined
  describe = () => 'a method'
}

const DAMAGED = [
  ['NaN', 'NaN', Number.NaN],
  ['an infinity', '-Infinity', Number.NEGATIVE_INFINITY],
  ['a boxed NaN', 'NaN', Object(Number.NaN)],
  ['an invalid Date', 'the invalid date', new Date(SECRET.slice(0, -1))],
  ['an invalid date of a library', 'the invalid date', { toJSON: () => null, valueOf: () => Number.NaN }],
  ['a Buffer', 'the Buffer', Buffer.from(SECRET)],
  ['a typed array', 'the Float32Array', new Float32Array(2)],
  ['an ArrayBuffer', 'the ArrayBuffer', new ArrayBuffer(2)],
  ['a DataView', 'the DataView', new DataView(new ArrayBuffer(2))],
  ['an error with fields', 'the Error', Object.assign(new TypeError(SECRET), { code: SECRET })],
  ['a DOMException', 'the Error', new DOMException(SECRET)],
  ['a RegExp', 'the RegExp', /hunter2/],
  ['a Map with fields', 'the Map', Object.assign(new Map([[1, SECRET]]), { name: SECRET })],
  ['a promise', 'the Promise', Promise.resolve(SECRET)],
  // biome-ignore lint/suspicious/noThenProperty: a query that was not awaited
  ['a thenable', 'the Object', { table: SECRET, then() {} }],
  ['a stream', 'the Readable', new Readable()],
  ['a symbol', 'the symbol', Symbol(SECRET)],
  ['a boxed symbol', 'the Symbol', Object(Symbol(SECRET))],
  ['NaN from toJSON', 'NaN', { toJSON: () => Number.NaN }],
  ['a Date from toJSON', 'the Date', { toJSON: () => new Date(0) }],
  ['bytes from toJSON', 'the Uint8Array', { toJSON: () => Buffer.from(SECRET) }],
  ['an invalid Date of another realm', 'the invalid date', runInNewContext('new Date(NaN)')],
  ['bytes of another realm', 'the Uint8Array', runInNewContext('new Uint8Array(2)')],
  ['an error of another realm', 'the Error', runInNewContext('Object.assign(new Error("a"), { code: 1 })')],
]

describe('stringifyJson', () => {
  it.each(DAMAGED)('refuses %s, and names its kind and path but not its content', (_what, kind, value) => {
    const write = () => stringifyJson({ user: SECRET, items: [1, { value }] })
    expect(write).toThrow(`${kind} at "items[1].value" `)
    expect(write).not.toThrow(SECRET)
    expect(() => stringifyJson([value])).toThrow(`${kind} at "[0]" `)
  })

  it.each([
    ['undefined', [1, undefined]],
    ['a hole', Object.assign(new Array(2), [1])],
    ['a function', [1, () => {}]],
    ['an object whose toJSON returns nothing', [1, { toJSON() {} }]],
  ])('refuses %s in an array', (_what, list) => {
    expect(() => stringifyJson({ list })).toThrow('at "list[1]" would be written as null')
  })

  it('searches the result of toJSON, and refuses a whole value', () => {
    expect(() => stringifyJson({ toJSON: () => ({ total: Number.NaN }) })).toThrow('NaN at "total"')
    expect(() => stringifyJson(Number.NaN)).toThrow('NaN would be written as null')
  })

  it.each([
    ['a Date', new Date(0)],
    ['values of another realm', runInNewContext('({ at: new Date(0), list: [{}] })')],
    ['a decimal', new Decimal()],
    ['an entity', new Entity()],
    ['an instance with an undefined field and a method', new Dto()],
    ['boxed primitives', [Object(1), Object('a'), Object(false)]],
    ['an error with toJSON', Object.assign(new Error('a'), { toJSON: () => ({ message: 'a' }) })],
    ['a Buffer with its own toJSON', Object.assign(Buffer.from('a'), { toJSON: () => 'YQ==' })],
    ['a field that toJSON hides', { password: { toJSON() {} }, none: { toJSON: () => null } }],
    ['the result of a query', Object.assign([{ id: 1 }], { count: 1 })],
    ['an object without a prototype', Object.assign(Object.create(null), { id: 1 })],
    ['parsed JSON', JSON.parse('{"type":"Buffer","data":[1],"then":1,"toJSON":1,"constructor":null}')],
  ])('writes %s as JSON does', (_what, value) => {
    expect(stringifyJson({ value })).toBe(JSON.stringify({ value }))
  })

  it('refuses a Date and a decimal if types must be kept, but no entity', () => {
    expect(() => stringifyJson({ at: new Date(0) }, true)).toThrow(
      'the Date at "at" would come back as a string',
    )
    expect(() => stringifyJson([new Decimal()], true)).toThrow('the Decimal at "[0]"')
    expect(stringifyJson([new Entity(), new Dto()], true)).toBe('[{"id":1},{"id":1}]')
  })
})
