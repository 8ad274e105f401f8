import { expect, test } from 'vitest'
import { type IdRange, Segment } from '../../src/id/core/index.ts'

const OPTIONS = { stepMin: 10, stepMax: 80 }
const MINUTE = 60_000

function range(first: number, count: number, stride = 1): IdRange {
  return { first, last: first + (count - 1) * stride, stride }
}

test('prefetches when a tenth is used, so that no caller waits', () => {
  const ids = new Segment(OPTIONS)
  expect(ids.take()).toBeUndefined()
  expect(ids.wanted()).toBe(10)
  ids.add(range(100, 10), 0)
  expect(ids.wanted()).toBe(0)
  expect(ids.take()).toBe(100)
  expect(ids.wanted()).toBe(10)
  ids.add(range(200, 10), 20 * MINUTE)
  expect(ids.wanted()).toBe(0)
  expect(ids.left).toBe(19)
})

test('gives every id of its ranges once, also those of a database that counts in steps', () => {
  const ids = new Segment(OPTIONS)
  ids.add(range(3, 4, 5), 0)
  expect([ids.take(), ids.take()]).toEqual([3, 8])
  ids.add(range(43, 2, 5), 0)
  expect([ids.take(), ids.take(), ids.take(), ids.take(), ids.take()]).toEqual([13, 18, 43, 48, undefined])
})

test('doubles the range size when ranges are used up quickly, and halves it when they last long', () => {
  const ids = new Segment(OPTIONS)
  const asked: number[] = []
  const use = (nowMs: number): void => {
    asked.push(ids.wanted())
    ids.add(range(asked.length * 1000, asked.at(-1) as number), nowMs)
    while (ids.take() !== undefined);
  }
  for (const minute of [0, 1, 2, 3, 4, 18]) use(minute * MINUTE)
  for (const minute of [49, 80, 100, 140, 180, 220]) use(minute * MINUTE)
  expect(asked).toEqual([10, 10, 20, 40, 80, 80, 80, 40, 20, 20, 10, 10])
})
