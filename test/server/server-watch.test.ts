import { expect, it, onTestFinished } from 'vitest'
import { seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { ServerWatch } from '../../src/server/server-watch.ts'
import { useLogger } from '../../src/telemetry/index.ts'

const FREE = { freeBytes: 2, reserveBytes: 1 }
const FULL = { freeBytes: 0, reserveBytes: 1 }

it.each([
  ['fails', (work) => work.reject(new Error('EIO')), undefined],
  ['hangs', () => {}, FREE],
])('a measurement of disk space that %s is logged, and the watch recovers', async (_, fault, meanwhile) => {
  const events = []
  const record = (_message, { event }) => events.push(event)
  onTestFinished(useLogger({ info: record, warn: record, error: record }))
  const time = new VirtualTime()
  const runUntil = (event) =>
    time.run(
      () => new Promise(setImmediate),
      100,
      () => events.includes(event),
    )
  let answer = (work) => work.resolve(FREE)
  let last = { resolve(_space) {} }
  const measure = () =>
    new Promise((resolve, reject) => {
      last = { resolve, reject }
      answer(last)
    })
  const world = { clock: time.clock, timers: time.timers, random: seededRandom('watch') }
  const watch = new ServerWatch(world, () => ({ disk: watch.disk }), measure)
  await watch.start()
  expect(watch.disk).toBe(FREE)
  answer = fault
  await runUntil('task.failed')
  expect([events, watch.disk]).toEqual([['task.failed'], meanwhile])
  answer = (work) => work.resolve(FULL)
  answer(last)
  await runUntil('task.recovered')
  expect(events).toEqual(['task.failed', 'alarm.raised', 'task.recovered'])
  await watch.close()
})

it('an alarm is logged while the measurement of disk space hangs', async () => {
  const events = []
  const record = (_message, { event }) => events.push(event)
  onTestFinished(useLogger({ info: record, warn: record, error: record }))
  const time = new VirtualTime()
  const world = { clock: time.clock, timers: time.timers, random: seededRandom('watch') }
  const watch = new ServerWatch(
    world,
    () => ({ disk: FULL }),
    () => new Promise(() => {}),
  )
  void watch.start()
  await time.run(
    () => new Promise(setImmediate),
    100,
    () => events.length > 0,
  )
  expect(events).toEqual(['alarm.raised'])
  await watch.close()
})
