import { expect, test, vi } from 'vitest'
import { ID_FORMATS } from '../../src/id/core/index.ts'
import { SegmentIds } from '../../src/id/segment-ids.ts'
import { deferred, FakeWorld, settled } from '../governance/fake-world.ts'

function open() {
  const time = new FakeWorld()
  let sum = 0
  const add = vi.fn(async (by) => (sum += by))
  const world = { clock: time.clock, timers: time.timers, draw: () => 0, keepAlive: () => () => {} }
  const sizes = { stepMin: 10, stepMax: 10, lastsMs: 1_000, start: 1, stride: 1 }
  return {
    time,
    add,
    ids: new SegmentIds({ name: 'order', format: ID_FORMATS.bigint, world, ...sizes }, { add }),
  }
}

test('a failed prefetch is reported and retried with backoff, not by each call of next', async () => {
  const { time, add, ids } = open()
  const failure = new Error('connection refused')
  add.mockRejectedValueOnce(failure)
  await expect(ids.take()).rejects.toMatchObject({ code: 'ID_SOURCE_FAILED', cause: failure })
  expect(() => ids.next()).toThrow(expect.objectContaining({ code: 'ID_BUFFER_EMPTY', cause: failure }))
  expect([add.mock.calls.length, ids.status.problem]).toEqual([1, failure])
  await time.passedToNext()
  expect(ids.status).toEqual({ leftIds: 10, problem: undefined })
})

test('take does not wait for the backoff', async () => {
  const { add, ids } = open()
  add.mockRejectedValueOnce(new Error('connection refused'))
  await expect(ids.take()).rejects.toMatchObject({ code: 'ID_SOURCE_FAILED' })
  expect(await ids.take()).toBe(1n)
})

test('a prefetch that passes its deadline is reported, and its late range is used', async () => {
  const { time, add, ids } = open()
  const reply = deferred()
  add.mockReturnValueOnce(reply.promise)
  expect(() => ids.next()).toThrow(expect.objectContaining({ code: 'ID_BUFFER_EMPTY' }))
  await time.passed(30_000)
  expect(ids.status.problem.message).toContain('30000 ms')
  reply.resolve(10)
  await settled()
  await time.passedToNext()
  expect([add.mock.calls.length, ids.status]).toEqual([1, { leftIds: 10, problem: undefined }])
})

test('close ends the waiting calls and the retries', async () => {
  const { time, add, ids } = open()
  add.mockRejectedValue(new Error('connection refused'))
  const taken = expect(ids.take()).rejects.toMatchObject({ code: 'ID_SOURCE_FAILED' })
  await ids.close()
  await taken
  await expect(ids.take()).rejects.toMatchObject({ code: 'ID_CLOSED' })
  expect(time.pending).toBe(0)
})
