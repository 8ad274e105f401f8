import { expect, it } from 'vitest'
import { StoredNumbers } from '../../src/id/stores/stored-numbers.ts'

it('a worker id passes to a new holder only after the reservation of the previous one', async () => {
  const records = new Map()
  const store = {
    read: async (key) => records.get(key),
    swap: async (key, expected, text) => records.get(key) === expected && Boolean(records.set(key, text)),
    close: async () => {},
  }
  let nowMs = 1_000_000
  const world = {
    clock: { wallMs: () => nowMs },
    timers: {
      after(delayMs, action) {
        nowMs += delayMs
        const immediate = setImmediate(action)
        return { cancel: () => clearImmediate(immediate) }
      },
    },
    draw: () => 0,
    keepAlive: () => () => {},
  }
  const request = { count: 1, layout: 'one worker', signal: new AbortController().signal }
  const lease = () => new StoredNumbers(async () => store, world).workerNumber('order', request)

  await (await lease()).reserve(1_005_000)
  expect((await lease()).freeFromMs).toBe(1_005_000)
  expect(nowMs).toBeGreaterThanOrEqual(1_005_000)
})
