import { expect, test } from 'vitest'
import { FingerprintSet } from '../../../sim/simulator/explorer/fingerprint-set.ts'
import { Fingerprint, seededRandom } from '../../../sim/simulator/index.ts'

function fingerprintOf(...values: readonly unknown[]): string {
  const fingerprint = new Fingerprint()
  for (const value of values) fingerprint.value(value)
  return `${fingerprint.high} ${fingerprint.low}`
}

test('different values have different fingerprints', () => {
  const values = [
    ...[0, 1, -1, 0.5, 0.25, 2 ** 31, 2 ** 32, 2 ** 32 + 1, -(2 ** 40), Number.POSITIVE_INFINITY, Number.NaN],
    ...['', 'a', 'b', 'ab', 'ba', 'a\0', '0', null, undefined, true, false, 'true'],
    ...[[], [[]], [0], [0, 0], ['a', 'b'], ['ab'], { a: 1 }, { b: 1 }, { a: 1, b: 1 }, { a: { b: 1 } }],
    ...[
      new Uint8Array(1),
      new Uint8Array([1]),
      new Uint8Array(2),
      new Uint8Array([0, 0, 0, 1]),
      new Uint8Array([1, 0, 0, 0]),
    ],
  ]
  expect(new Set(values.map((value) => fingerprintOf(value))).size).toBe(values.length)
  expect(fingerprintOf(1, 2)).not.toBe(fingerprintOf(2, 1))
})

test('two hundred thousand states that hardly differ share no fingerprint, and few share a half of one', () => {
  const fingerprint = new Fingerprint()
  const whole = new FingerprintSet()
  const halves = [new Set<number>(), new Set<number>()] as const
  const side = 60
  for (let a = 0; a < side; a++)
    for (let b = 0; b < side; b++)
      for (let c = 0; c < side; c++) {
        fingerprint.reset()
        for (const value of [a, 0, b, 0, c]) fingerprint.number(value)
        whole.add(fingerprint.low, fingerprint.high)
        halves[0].add(fingerprint.low)
        halves[1].add(fingerprint.high)
      }
  expect(whole.size).toBe(side ** 3)
  // n² / 2³³ collisions are expected.
  const shared = (side ** 3) ** 2 / 2 ** 33
  for (const half of halves) expect(side ** 3 - half.size).toBeLessThan(3 * shared)
})

test('a set of fingerprints knows what it has, whatever its size', () => {
  const random = seededRandom(1)
  const set = new FingerprintSet()
  const known = new Set<string>(['0 0'])
  expect([set.add(0, 0), set.add(0, 0)]).toEqual([true, false])
  let wrong = 0
  for (let i = 0; i < 20_000; i++) {
    const [low, high] = [random.uint32() % 300, random.uint32() % 300]
    if (set.add(low, high) === known.has(`${low} ${high}`)) wrong++
    known.add(`${low} ${high}`)
  }
  expect([wrong, set.size]).toEqual([0, known.size])
})
