import { expect, test } from 'vitest'
// Past the door: a server asks only whether there is one.
import { fellSilent, hasSolePeer, spoke } from '../../src/host/sole-peer.ts'

test('a thread has a sole peer once that has spoken alone for a while, and has waited for each answer', () => {
  const [one, other] = [{}, {}]
  spoke(one, 1, 1_000)
  spoke(one, 2, 1_040)
  expect(hasSolePeer(1_049)).toBe(false)
  expect(hasSolePeer(1_050)).toBe(true)
  spoke(one, 3, 1_100)
  expect(hasSolePeer(1_140), 'it does not wait').toBe(false)
  expect(hasSolePeer(1_150)).toBe(true)
  spoke(other, 1, 1_200)
  spoke(one, 1, 1_220)
  expect(hasSolePeer(1_240), 'two speak').toBe(false)
  fellSilent(other)
  expect(hasSolePeer(1_270)).toBe(true)
  fellSilent(one)
  expect(hasSolePeer(9_000)).toBe(false)
})
