import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { HessianReader } from '../../src/dubbo/hessian/reader.ts'
import { HessianWriter } from '../../src/dubbo/hessian/writer.ts'
import { javaClassOf, javaObject } from '../../src/dubbo/index.ts'
import { exceptionFrom, fromJava } from '../../src/dubbo/types/from-java.ts'
import { parseSignature, parseType } from '../../src/dubbo/types/java-type.ts'
import { JavaTypes } from '../../src/dubbo/types/java-types.ts'
import { toJava } from '../../src/dubbo/types/to-java.ts'
import { fromDubboVersion, toDubboVersion } from '../../src/dubbo/versions.ts'
import { ClassicFrames, encodeClassic } from '../../src/dubbo/wire/classic.ts'
import { decodeTriple, encodeTriple } from '../../src/dubbo/wire/triple.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { VALUES } from './contract.ts'
import { SAMPLE, TYPES } from './greeter.mjs'

const types = new JavaTypes('test', TYPES)
const check = (property, numRuns) => fc.assert(property, { seed: 26, numRuns })
const decode = (bytes) => fromJava(new HessianReader(bytes).only(), 'value', types)
const hex = (text) => Buffer.from(text.replaceAll(' ', ''), 'hex')

function encode(value, type?) {
  const out = new ByteWriter()
  new HessianWriter(out).value(toJava(value, type && parseType(type), 'value', types))
  return out.view()
}

function failsOnlyTyped(action) {
  try {
    action()
  } catch (error) {
    expect(error.code, error.stack).toMatch(/^(DUBBO_|RPC_PAYLOAD_TOO_LARGE)/)
  }
}

it('values survive a round trip', () => {
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom(null, true, false, 0.1, Number.NaN, '\ud800'),
      fc.integer(),
      fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
      fc.string({ unit: 'binary' }),
      fc.uint8Array(),
      fc.date({ noInvalidDate: true }),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.array(fc.tuple(fc.string(), tie('value')), { maxLength: 4 }).map((entries) => new Map(entries)),
      tie('value').map((field) => javaObject('demo.Box', { field })),
    ),
  }))
  check(
    fc.property(value, (sent) => void expect(decode(encode(sent))).toEqual(sent)),
    300,
  )
  const long = [`a${'😀'.repeat(40_000)}`, new Uint8Array(70_000).fill(7)]
  expect(Buffer.compare(encode(decode(encode(long))), encode(long))).toBe(0)
})

it('damaged messages fail only with typed errors', () => {
  const values = [
    toJava(SAMPLE, parseType('demo.Sample'), 'value', types),
    toJava(VALUES, parseType('demo.Values'), 'value', types),
  ]
  const [triple, classic] = [
    encodeTriple({ values, types: ['demo.Sample'] }),
    encodeClassic(0, 20, 1n, values),
  ]
  const damaged = (bytes, edits) => {
    const copy = Buffer.from(bytes)
    for (const [at, byte] of edits) copy[at % copy.length] = byte
    return copy
  }
  const edits = fc.array(fc.tuple(fc.nat(4_000), fc.nat(255)), { minLength: 1, maxLength: 3 })
  check(
    fc.property(edits, fc.uint8Array(), fc.string(), (changes, bytes, text) => {
      failsOnlyTyped(() =>
        decodeTriple(damaged(triple, changes)).values.map((one) => fromJava(one, 'value', types)),
      )
      failsOnlyTyped(() => {
        for (const { body } of new ClassicFrames(4096).push(damaged(classic, changes)))
          exceptionFrom(new HessianReader(body).value(), types)
      })
      failsOnlyTyped(() => decode(bytes))
      expect(parseSignature(`int f(${text})`)?.name ?? 'f').toBe('f')
      expect(toDubboVersion(fromDubboVersion(`v${text}`))).toBe(`v${text}`)
    }),
    1_000,
  )
})

it('dubbo:// frames are the same however the stream is split into chunks', () => {
  const stream = Buffer.concat([1n, 2n, 3n].map((id) => encodeClassic(0, 20, id, ['x'.repeat(20)])))
  for (let size = 1; size < stream.length; size++) {
    const frames = new ClassicFrames(100)
    const ids = []
    for (let at = 0; at < stream.length; at += size)
      for (const { id } of frames.push(stream.subarray(at, at + size))) ids.push(id)
    expect(ids).toEqual([1n, 2n, 3n])
  }
})

describe('bad input', () => {
  // Each list refers twice to the one before it.
  const doubling = Array.from(
    { length: 40 },
    (_, at) => `7a${`51${(0x91 + at).toString(16)}`.repeat(2)}`,
  ).join('')

  it.each([
    ['a huge announced list', hex('58 49 7fffffff'), 'ends inside a value'],
    ['a huge announced class', hex('43 0161 49 7fffffff'), 'ends inside a value'],
    ['deep nesting', Buffer.alloc(100_000, 0x79), 'nested more than 64 deep'],
    ['a cycle', hex('79 51 90'), 'value[0] is a cyclic reference'],
    ['a million empty lists', Buffer.alloc(1_000_000, 0x78).fill(0x57, 0, 1), 'too many objects'],
    ['exponential references', hex(`57 78 ${doubling} 5a`), 'repeats more than'],
    ['a date out of range', hex('4a 7fffffffffffffff'), 'beyond the range'],
  ])('%s is refused', (_what, bytes, message) => {
    expect(() => decode(bytes)).toThrow(message)
  })

  it('a class name or field name is only data', () => {
    const value = decode(encode(javaObject('constructor', JSON.parse('{"__proto__": 1}'))))
    expect([Object.getPrototypeOf(value), Object.keys(value), javaClassOf(value)]).toEqual([
      Object.prototype,
      ['__proto__'],
      'constructor',
    ])
  })

  const cycle = { next: [] }
  cycle.next.push(cycle)
  it.each([
    [[{ id: 2 ** 53 }], 'List<demo.User>', 'value[0].id is 9007199254740992, but long needs'],
    [2n ** 63n, 'long', 'long needs'],
    [2 ** 31, 'int', 'int needs'],
    [null, 'int', 'int needs a value'],
    [0.1, 'BigDecimal', 'BigDecimal needs a string'],
    ['2023-02-29', 'LocalDate', 'LocalDate needs'],
    [{}, 'java.util.Optional', 'which has no mapping'],
    [{ f() {} }, undefined, 'value.f is a function'],
    [cycle, undefined, 'value.next[0] is a cyclic reference'],
  ])('%o does not map to %s', (value, type, message) => {
    expect(() => encode(value, type)).toThrow(message)
  })

  it('a malformed declaration is refused', () => {
    expect(() => new JavaTypes('test', { interfaces: { 'demo.A': { f: 'void f(User)' } } })).toThrow(
      'interfaces.demo.A.f',
    )
  })
})
