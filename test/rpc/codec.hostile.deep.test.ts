import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { CodecName } from '../../src/platform/bytes/codec/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { codecNamed } from '../../src/platform/host/codecs/index.ts'

const MIB = 1024 * 1024
/** What every process may send: the longest frame by default. */
const BYTES = 4 * MIB
const MASK_64 = 2n ** 64n - 1n

describe('an untrusted message', () => {
  it.each<[string, number[]]>([
    ['lists', [0x90]],
    ['records', [0x80]],
    ['bytes', [0xc4, 0]],
    ['Buffers', [0xc7, 0, 5]],
    ['sets', [0xd4, 4, 0x90]],
    ['maps', [0xd4, 3, 0x90]],
    ['dates', [0xd6, 0xff, 0, 0, 0, 1]],
    ['bigints', [0xd4, 2, 1]],
    ['lists in lists', [0x91, 0x91, 0x90]],
  ])('of nothing but empty %s is refused before it keeps the process busy', (_what, unit) => {
    const bytes = listOf(unit, Math.floor(BYTES / unit.length))
    const before = process.memoryUsage().heapUsed
    expect(() => decode('messagepack', bytes)).toThrow(refusal('objects in'))
    // A fraction of what all of them would take.
    expect(process.memoryUsage().heapUsed - before).toBeLessThan(80 * MIB)
  })

  it.each(['[],', '{},', '[{}],'])('of JSON, too: %s', (unit) => {
    const bytes = new TextEncoder().encode(`[${unit.repeat(BYTES / unit.length)}1]`)
    expect(() => decode('json', bytes)).toThrow(refusal('objects in'))
  })

  it.each<[string, unknown[]]>([
    ['integers', int32Collisions(2_000)],
    ['doubles', longCollisions(2_000).map(asDouble).filter(Number.isFinite)],
    ['bigints', longCollisions(2_000)],
    ['bigints that differ above 64 bits', Array.from({ length: 2_000 }, (_, i) => BigInt(i) << 64n)],
  ])('whose keys were chosen to collide is refused: %s', (_what, keys) => {
    const inOrder = keys.map((key) => [key, 1] as const)
    expect(() => decode('messagepack', encode('messagepack', new Set(keys)))).toThrow(refusal('collide'))
    expect(() => decode('messagepack', encode('messagepack', new Map(inOrder)))).toThrow(refusal('collide'))
    // As values, or as members of a list, they are as good as any.
    const values = new Map(keys.map((key, i) => [`${i}`, key]))
    expect(decode('messagepack', encode('messagepack', values))).toEqual(values)
  })
})

describe('an honest message', () => {
  it('may have keys in any regular order', () => {
    const start = fc.oneof(fc.integer(), fc.constant(0), fc.integer({ min: 1.6e12, max: 1.9e12 }))
    const step = fc.oneof(
      fc.integer({ min: 1, max: 100_000 }),
      fc.nat(30).map((bit) => 2 ** bit),
      fc.constantFrom(0.1, 0.5, 1 / 3),
    )
    fc.assert(
      fc.property(start, step, fc.integer({ min: 600, max: 5_000 }), (from, by, count) => {
        const numbers = new Set(Array.from({ length: count }, (_, i) => from + i * by))
        expect(decode('messagepack', encode('messagepack', numbers))).toEqual(numbers)
        const bigints = new Set(Array.from({ length: count }, (_, i) => BigInt(i) * BigInt(Math.ceil(by))))
        expect(decode('messagepack', encode('messagepack', bigints))).toEqual(bigints)
      }),
      { numRuns: 30 },
    )
  })

  it.each(['messagepack', 'json'] as const)(
    'of the most objects is sent and read, of one more is not: %s',
    (name) => {
      const most = (count: number): unknown => Array.from({ length: count }, () => [])
      const fits = searchMost((count) => canSend(name, most(count)))
      expect(fits).toBeGreaterThan(400_000)
      expect(decode(name, encode(name, most(fits)))).toHaveLength(fits)
      expect(() => encode(name, most(fits + 1))).toThrow(
        expect.objectContaining({
          code: 'RPC_VALUE_UNENCODABLE',
          message: expect.stringContaining('as a stream'),
        }),
      )
    },
  )

  it('of long records may have as many as its bytes allow', () => {
    const rows = Array.from({ length: 100_000 }, (_, id) => ({ id, name: 'a name of some length' }))
    expect(decode('messagepack', encode('messagepack', rows))).toHaveLength(100_000)
  })

  it('counts the result of toJSON, not the object that has it', () => {
    class Price {
      toJSON(): string {
        return '1.00'
      }
    }
    const prices = Array.from({ length: 600_000 }, () => new Price())
    expect(decode('messagepack', encode('messagepack', prices))).toHaveLength(600_000)
  })
})

function refusal(what: string): object {
  return expect.objectContaining({ code: 'RPC_BODY_INVALID', message: expect.stringContaining(what) })
}

function listOf(unit: readonly number[], count: number): Uint8Array {
  const head = Buffer.of(0xdd, 0, 0, 0, 0)
  head.writeUInt32BE(count, 1)
  return Buffer.concat([head, Buffer.alloc(count * unit.length, Buffer.from(unit))])
}

/** Integers whose hash in V8 (`ComputeUnseededHash`) ends alike: found by undoing nothing, only trying. */
function int32Collisions(count: number): number[] {
  const found: number[] = []
  for (let key = 0; found.length < count; key++) {
    let hash = ~key + (key << 15)
    hash ^= hash >>> 12
    hash = (hash + (hash << 2)) | 0
    hash ^= hash >>> 4
    hash = Math.imul(hash, 2057)
    if (((hash ^ (hash >>> 16)) & 0x7ff) === 0) found.push(key)
  }
  return found
}

/** 64-bit values whose hash in V8 (`ComputeLongHash`) ends alike, by undoing it step by step. */
function longCollisions(count: number): bigint[] {
  return Array.from({ length: count }, (_, i) => {
    let hash = unshifted(BigInt(i + 1) << 30n, 22n)
    hash = unshifted((hash * inverse(65n)) & MASK_64, 11n)
    hash = unshifted((hash * inverse(21n)) & MASK_64, 31n)
    return ((hash + 1n) * inverse(2n ** 18n - 1n)) & MASK_64
  })
}

function unshifted(hash: bigint, by: bigint): bigint {
  let value = hash
  for (let i = 0; i < 6; i++) value = hash ^ (value >> by)
  return value
}

/** Of an odd number, modulo 2^64. */
function inverse(odd: bigint): bigint {
  let value = odd
  for (let i = 0; i < 6; i++) value = (value * (2n - odd * value)) & MASK_64
  return value
}

function asDouble(bits: bigint): number {
  const view = new DataView(new ArrayBuffer(8))
  view.setBigUint64(0, bits)
  return view.getFloat64(0)
}

function searchMost(fits: (count: number) => boolean): number {
  let [yes, no] = [400_000, 500_000]
  while (no - yes > 1) {
    const middle = Math.floor((yes + no) / 2)
    if (fits(middle)) yes = middle
    else no = middle
  }
  return yes
}

function canSend(name: CodecName, value: unknown): boolean {
  try {
    encode(name, value)
    return true
  } catch {
    return false
  }
}

function encode(name: CodecName, value: unknown): Uint8Array {
  const writer = new ByteWriter()
  codecNamed(name).encode(writer, value)
  return writer.take()
}

function decode(name: CodecName, bytes: Uint8Array): unknown {
  return codecNamed(name).decode(bytes, 0, bytes.length)
}
