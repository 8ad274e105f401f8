import { describe, expect, test, vi } from 'vitest'
import { ID_FORMATS } from '../../src/id/core/index.ts'
import { SegmentIds } from '../../src/id/segment-ids.ts'
import { RecordCounter } from '../../src/lock/core/index.ts'
import { deferred, FakeWorld, settled } from '../governance/fake-world.ts'

function open(start = 1, counter = undefined) {
  const time = new FakeWorld()
  let sum = 0
  const add = vi.fn(async (by) => (sum += by))
  const world = { clock: time.clock, timers: time.timers, draw: () => 0, keepAlive: () => () => {} }
  const sizes = { stepMin: 10, stepMax: 10, start, stride: 1 }
  return {
    time,
    add,
    ids: new SegmentIds({ name: 'order', format: ID_FORMATS.bigint, world, ...sizes }, counter ?? { add }),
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

test('starts at `start` on a counter of the application that can only add', async () => {
  const { ids } = open(5_000)
  expect([await ids.take(), await ids.take()]).toEqual([5_000n, 5_001n])
})

describe.each([true, false])('with a start, on an engine that can add: %s', (canAdd) => {
  const START = 1_000_000

  /** Each generator stands for a process. `onWrite` runs after each compare-and-set that has written. */
  function openEngine(onWrite = () => {}) {
    const engine = { text: undefined }
    const records = {
      load: async () => engine.text && { text: engine.text, version: engine.text },
      async store(_key, text, version) {
        if (version !== engine.text) return undefined
        engine.text = text
        onWrite(engine)
        return text
      },
      async add(_key, by) {
        if (!canAdd || engine.text === undefined) return undefined
        engine.text = String(Number(engine.text) + by)
        return Number(engine.text)
      },
    }
    const generator = (start = START) => open(start, new RecordCounter(records, 'order', new Map())).ids
    return { engine, generator }
  }

  test('generators that open together do not add up their distances to the start', async () => {
    const { generator } = openEngine()
    const firsts = await Promise.all(Array.from({ length: 8 }, () => generator().take()))
    expect(new Set(firsts).size).toBe(8)
    for (const id of firsts) expect(Number(id)).toSatisfy((first) => first >= START && first < START + 200)
  })

  test('a lower start does not move the counter back', async () => {
    const { engine, generator } = openEngine()
    const [high, low] = await Promise.all([generator(2 * START).take(), generator().take()])
    expect(high).toBeGreaterThanOrEqual(2 * START)
    expect(low).not.toBe(high)
    expect(Number(engine.text)).toSatisfy((sum) => sum >= 2 * START && sum < 2 * START + 100)
  })

  test('a lost reply does not repeat the jump', async () => {
    const loseReply = vi.fn().mockImplementationOnce(() => {
      throw new Error('connection reset')
    })
    const { generator } = openEngine(({ text }) => Number(text) >= START - 1 && loseReply())
    expect(await generator().take()).toBe(BigInt(START))
    expect(loseReply.mock.results[0].type).toBe('throw')
  })
})
