import { expect, it } from 'vitest'
import { sleep } from '../../../src/platform/base/index.ts'
import { Polls } from '../../../src/tools/console/polls.ts'
import { virtualTaskWorld } from '../../task-world.ts'

function open(read, options = {}) {
  const { world, time, until } = virtualTaskWorld()
  const [polls, startsMs] = [new Polls(world, 2_000), []]
  const poll = {
    key: 'queues',
    source: 'management',
    ...options,
    read: (signal) => read(startsMs.push(Math.floor(time.nowMs)), world, signal),
  }
  const watch = () => {
    const readings = []
    return {
      readings,
      end: polls.watch(poll, (reading) => readings.push(reading.value ?? reading.failure.message)),
    }
  }
  return { polls, startsMs, until, watch }
}

it('shares one poll, and polls only while somebody watches', async () => {
  const { startsMs, until, watch } = open(async (count) => count)
  const first = watch()
  await until(3_000)
  const second = watch()
  await until(5_000)
  first.end()
  await until(7_000)
  second.end()
  await until(3_600_000)
  expect([first.readings, second.readings, startsMs]).toEqual([
    [1, 2, 3],
    [2, 3, 4],
    [0, 2_000, 4_000, 6_000],
  ])
  const third = watch()
  await until(3_600_001)
  expect(third.readings).toEqual([5])
})

it.each([
  ['five times as long as a slow poll took', {}, [0, 6_000, 12_000]],
  ['no longer than usual after a poll that only waited', { isCheap: true }, [0, 3_000, 6_000, 9_000, 12_000]],
  ['by the factor of a poll that has its own', { pauseFactor: 10 }, [0, 11_000]],
])('pauses %s', async (_, options, expected) => {
  const { startsMs, until, watch } = open(
    (count, { timers }) => sleep(timers, 1_000).then(() => count),
    options,
  )
  watch()
  await until(13_000)
  expect(startsMs).toEqual(expected)
})

it('reports and aborts a poll that hangs, and goes on', async () => {
  let hung: AbortSignal
  const { until, watch } = open(async (count, _, signal) => {
    hung ??= signal
    return count === 1 ? await new Promise(() => {}) : count
  })
  const { readings } = watch()
  await until(33_000)
  expect([hung.aborted, ...readings]).toEqual([true, 'no answer within 30000 ms', 2])
})

it('serves no reading from before an action, even of a poll that was running', async () => {
  const { polls, until, watch } = open((count, { timers }) => sleep(timers, 100).then(() => count))
  watch()
  await until(2_150)
  polls.refresh()
  const { readings } = watch()
  await until(2_400)
  expect(readings).toEqual([3])
})
