import { expect, test } from 'vitest'
// Not through the entry file, which exports only the query.
import { forgetPeer, hasSolePeer, recordInput } from '../../../src/platform/host/connection/sole-peer.ts'

test('a thread has a sole peer once only that peer has sent for a while, and has waited for each response', () => {
  const [one, other] = [{}, {}]
  recordInput(one, 1, 1_000)
  recordInput(one, 2, 1_040)
  expect(hasSolePeer(1_049)).toBe(false)
  expect(hasSolePeer(1_050)).toBe(true)
  recordInput(one, 3, 1_100)
  expect(hasSolePeer(1_140), 'it does not wait').toBe(false)
  expect(hasSolePeer(1_150)).toBe(true)
  recordInput(other, 1, 1_200)
  recordInput(one, 1, 1_220)
  expect(hasSolePeer(1_240), 'two speak').toBe(false)
  forgetPeer(other)
  expect(hasSolePeer(1_270)).toBe(true)
  forgetPeer(one)
  expect(hasSolePeer(9_000)).toBe(false)
})
