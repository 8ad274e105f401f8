import { expect, it, onTestFinished } from 'vitest'
import { seededRandom, VirtualDisk, VirtualProcess, VirtualTime } from '../../sim/simulator/index.ts'
import { useLogger } from '../../src/platform/telemetry/index.ts'
import { ServerWatch } from '../../src/server/monitoring/server-watch.ts'
import { WriteAheadLog } from '../../src/server/storage/write-ahead-log.ts'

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

it('a disk whose syncs stay slow is logged once a minute, and one slow sync is not', async () => {
  const records = []
  const record = (_message, fields) => records.push(fields)
  onTestFinished(useLogger({ info: record, warn: record, error: record }))
  const time = new VirtualTime()
  const latencyMs = [1, 1]
  const disk = new VirtualDisk(time, seededRandom('disk'), { latencyMs })
  const { world } = new VirtualProcess(time, disk, seededRandom('watch'))
  const until = async (work) => {
    let isDone = false
    const done = work.finally(() => {
      isDone = true
    })
    await time.run(
      () => new Promise(setImmediate),
      10_000,
      () => isDone,
    )
    return done
  }
  const limits = { segmentBytes: 256 * 1024, maxBatchBytes: 1024, minFreeBytes: 0 }
  const log = await until(WriteAheadLog.open(world, 'log', limits))
  const stream = log.stream('s', 'consensus')
  const writeFor = async (ms, syncMs) => {
    latencyMs.fill(syncMs)
    for (const endMs = time.nowMs + ms; time.nowMs < endMs; ) await until(stream.append([new Uint8Array(1)]))
  }
  const watch = new ServerWatch(
    world,
    () => ({ log }),
    async () => FREE,
  )
  await watch.start()
  await writeFor(1, 2_000)
  await writeFor(1_000, 30)
  expect([records, log.status().syncs.slow]).toEqual([[], 1])
  await writeFor(50_000, 1_000)
  expect(records).toMatchObject([{ event: 'disk.slow', syncMs: expect.toSatisfy((ms) => ms >= 1_000) }])
  await writeFor(30_000, 1_000)
  expect(records).toHaveLength(2)
  expect(log.status().syncs.totalMs).toBeGreaterThanOrEqual(80_000)
  await watch.close()
})

it.each([
  ['an idle member', { groups: [] }, 0],
  ['a standalone server that writes', undefined, 1],
  ['a standalone server that waits for a new segment', undefined, 600],
])('the hung disk of %s is logged and counted while the sync is pending', async (_, cluster, records) => {
  const warnings = []
  const record = (_message, fields) => fields.event === 'disk.slow' && warnings.push(fields)
  onTestFinished(useLogger({ info: record, warn: record, error: record }))
  const time = new VirtualTime()
  const disk = new VirtualDisk(time, seededRandom('disk'))
  const { world } = new VirtualProcess(time, disk, seededRandom('watch'))
  const runFor = (ms) => {
    const endMs = time.nowMs + ms
    time.after(ms, () => {})
    return time.run(
      () => new Promise(setImmediate),
      10_000,
      () => time.nowMs >= endMs,
    )
  }
  const limits = { segmentBytes: 64 * 1024, maxBatchBytes: 1024, minFreeBytes: 0 }
  const [log] = await Promise.all([WriteAheadLog.open(world, 'log', limits), runFor(100)])
  const held = []
  const complete = disk.complete.bind(disk)
  const hold = (work) => new Promise((resolve) => held.push(() => resolve(work())))
  const { freeBytes } = world.files
  if (records > 1) world.files.freeBytes = (path) => hold(() => freeBytes.call(world.files, path))
  else disk.complete = (mounted, finish) => hold(() => complete(mounted, finish))
  const measure = () => world.files.freeBytes('log').then(() => FREE)
  const watch = new ServerWatch(world, () => ({ log, cluster }), measure)
  void watch.start()
  for (let count = 0; count < records; count++) void log.stream('s').append([new Uint8Array(300)])
  await runFor(4_900)
  expect([warnings, log.status().syncs.slow]).toEqual([[], 1])
  await runFor(3_500)
  expect(warnings).toMatchObject([{ pending: true, syncMs: expect.toSatisfy((ms) => ms >= 5_000) }])
  disk.complete = complete
  world.files.freeBytes = freeBytes
  for (const resume of held) resume()
  await runFor(1_000)
  expect(log.status().syncs).toMatchObject({ slow: 1, pendingMs: 0 })
  await Promise.all([watch.close(), log.close(), runFor(100)])
  const [reopened] = await Promise.all([WriteAheadLog.open(world, 'log', limits), runFor(1_000)])
  expect(reopened.stream('s').lastIndex).toBe(records)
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
