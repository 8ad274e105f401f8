import { expect, it } from 'vitest'
import { CloseDeadline, sleep } from '../../../src/platform/base/index.ts'
import { virtualTaskWorld } from '../../task-world.ts'

function setUp() {
  const { time, until } = virtualTaskWorld()
  let answers = 0
  const deadline = new CloseDeadline(time.timers, () => answers)
  const ends: number[] = []
  const wait = (cleanup = new Promise(() => {}), silentMs = 0) =>
    deadline.wait(cleanup, silentMs).then(() => ends.push(time.nowMs))
  return { time, until, ends, wait, answerAt: (ms) => time.after(ms, () => answers++) }
}

it('gives a silent engine five seconds for all steps together', async () => {
  const { time, until, ends, wait } = setUp()
  void wait().then(() => wait())
  time.after(3_000, () => wait())
  await until(60_000)
  expect(ends).toEqual([5_000, 5_000, 5_100])
})

it('waits as long as the engine keeps answering', async () => {
  const { time, until, ends, wait, answerAt } = setUp()
  for (const ms of [4_000, 8_000, 12_000]) answerAt(ms)
  void wait(sleep(time.timers, 16_000))
  await until(60_000)
  expect(ends).toEqual([16_000])
})

it('does not count the time between its waits', async () => {
  const { time, until, ends, wait } = setUp()
  void wait(sleep(time.timers, 2_050))
  time.after(30_000, () => wait())
  await until(60_000)
  expect(ends).toEqual([2_050, 33_000])
})

it('gives an engine that has recovered the whole time again', async () => {
  const { time, until, ends, wait, answerAt } = setUp()
  void wait()
  answerAt(10_000)
  time.after(20_000, () => wait())
  await until(60_000)
  expect(ends).toEqual([5_000, 25_000])
})

it.each([
  [3_000, 2_000],
  [60_000, 1_000],
])('after %i ms of earlier silence, waits %i ms', async (silentMs, waitMs) => {
  const { until, ends, wait } = setUp()
  void wait(undefined, silentMs)
  await until(60_000)
  expect(ends).toEqual([waitMs])
})

it('passes the failure of a cleanup on', async () => {
  await expect(setUp().wait(Promise.reject(new Error('refused')))).rejects.toThrow('refused')
})
