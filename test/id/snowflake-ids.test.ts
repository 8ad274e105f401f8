import { beforeEach, describe, expect, test, vi } from 'vitest'
import { ID_FORMATS, SNOWFLAKE_LAYOUT } from '../../src/id/core/index.ts'
import { Sealing } from '../../src/id/sealing.ts'
import { SnowflakeIds } from '../../src/id/snowflake-ids.ts'
import { NODE_WORLD } from '../../src/id/waiting.ts'
import { deferred, FakeWorld, settled } from '../governance/fake-world.ts'
import { FakeWorkers } from './fake-workers.ts'

const START_MS = SNOWFLAKE_LAYOUT.epochMs + 1_000_000

describe('snowflakes of a process', () => {
  let time: FakeWorld
  let workers: FakeWorkers
  /** How far the wall clock is off. */
  let offMs: number

  beforeEach(() => {
    time = new FakeWorld()
    workers = new FakeWorkers()
    offMs = 0
  })

  const wallMs = (): number => START_MS + time.nowMs + offMs

  function open(changesWorker = false): Promise<SnowflakeIds<bigint>> {
    const format = ID_FORMATS.bigint
    return SnowflakeIds.open(
      {
        name: 'order',
        layout: SNOWFLAKE_LAYOUT,
        format,
        sealing: new Sealing('order', format, ['a secret of 16 bytes or more']),
        aheadMsMax: 1_000,
        changesWorker,
        world: { ...NODE_WORLD, clock: { monotonicMs: () => time.nowMs, wallMs }, timers: time.timers },
      },
      workers,
    )
  }

  test('reserve their time before they use it, and more of it all the time', async () => {
    const ids = await open()
    expect(workers.reservedUntilMs(0)).toBe(START_MS + 60_000)
    for (let second = 0; second < 300; second++) await time.passed(1_000)
    expect(ids.inspect(ids.next()).timeMs).toBe(START_MS + 300_000)
    expect(workers.reservedUntilMs(0)).toBe(START_MS + 360_000)
    expect(ids.status).toEqual({ worker: 0, leftMs: 59_999, problem: undefined })
  })

  test('are taken without a timer while one is available, but not with invalid options or an aborted signal', async () => {
    const ids = await open()
    const after = vi.spyOn(time.timers, 'after')
    expect(await ids.take()).toBeLessThan(ids.next())
    expect(after).not.toHaveBeenCalled()
    await expect(ids.take({ timeoutMs: 0 })).rejects.toThrow('timeoutMs')
    await expect(ids.take({ signal: AbortSignal.abort(new Error('cancelled')) })).rejects.toThrow('cancelled')
  })

  test('continue during an engine outage, until the reservation is used up', async () => {
    const ids = await open()
    workers.isAway = true
    for (let second = 0; second < 59; second++) await time.passed(1_000)
    expect(ids.inspect(ids.next()).worker).toBe(0)
    expect(ids.status).toMatchObject({ leftMs: 999, problem: { code: 'LOCK_UNREACHABLE' } })
    await time.passed(1_000)
    expect(() => ids.next()).toThrow(expect.objectContaining({ code: 'ID_RESERVATION_OVER' }))
    const waiting = ids.take()
    workers.isAway = false
    for (let second = 0; second < 3; second++) await time.passed(1_000)
    expect(ids.inspect(await waiting).timeMs).toBeGreaterThanOrEqual(START_MS + 60_000)
  })

  test('reserve more at once when the clock has leapt beyond their time, as after the machine has slept', async () => {
    const ids = await open()
    offMs = 3_600_000
    const taken = ids.take({ timeoutMs: 50 })
    for (let step = 0; step < 10; step++) await time.passed(5)
    expect(ids.inspect(await taken).timeMs).toBeGreaterThanOrEqual(START_MS + offMs)
  })

  test('get another worker id when another process has taken theirs', async () => {
    const ids = await open()
    const before = ids.next()
    workers.held[0]!.isLost = true
    await time.passed(2_000)
    await settled()
    expect(ids.next()).toBeGreaterThan(before)
    expect(ids.status.worker).toBe(1)
  })

  test('report a search for a worker id that passes its deadline, and search again', async () => {
    const ids = await open()
    workers.held[0]!.isLost = true
    vi.spyOn(workers, 'take').mockImplementationOnce(
      (signal) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    )
    await time.passed(2_000)
    await time.passed(30_000)
    expect(ids.status).toMatchObject({ worker: 0, problem: { message: expect.stringContaining('30000 ms') } })
    await time.passed(100)
    expect(ids.status).toMatchObject({ worker: 1, problem: undefined })
  })

  test('release their worker id only after a write that has passed its deadline', async () => {
    const ids = await open()
    const write = deferred()
    vi.spyOn(workers.held[0], 'reserve').mockReturnValueOnce(write.promise)
    const giveBack = vi.spyOn(workers.held[0], 'giveBack')
    await time.passed(2_000)
    await time.passed(30_000)
    const closing = ids.close()
    await settled()
    expect(giveBack).not.toHaveBeenCalled()
    write.resolve()
    await closing
    expect(giveBack).toHaveBeenCalledOnce()
  })

  test('wait for a clock that was set back far, or switch to another worker id', async () => {
    const [waiter, switcher] = [await open(), await open(true)]
    const before = [waiter.next(), switcher.next()]
    offMs = -60_000
    for (const ids of [waiter, switcher])
      expect(() => ids.next()).toThrow(expect.objectContaining({ code: 'ID_CLOCK_BEHIND' }))
    await settled()
    expect(switcher.inspect(switcher.next())).toMatchObject({ worker: 2, timeMs: START_MS - 60_000 })
    const waiting = waiter.take({ timeoutMs: 100_000 })
    await time.passed(59_500)
    expect(await waiting).toBeGreaterThan(before[0]!)
  })

  test('release a worker id with a reservation past its last id, also if that was generated during the switch', async () => {
    const ids = await open(true)
    ids.next()
    offMs = -60_000
    const taken = workers.delayed()
    expect(() => ids.next()).toThrow(expect.objectContaining({ code: 'ID_CLOCK_BEHIND' }))
    await settled()
    // The clock is corrected before the new worker id arrives.
    offMs = 0
    await time.passed(500)
    const { worker, timeMs } = ids.inspect(ids.next())
    expect(worker).toBe(0)
    taken()
    await settled()
    expect(ids.status.worker).toBe(1)
    expect(workers.reservedUntilMs(0)).toBeGreaterThan(timeMs)
  })

  test('release a worker id that arrives after the caller gave up', async () => {
    const taken = workers.delayed()
    const opening = expect(open()).rejects.toMatchObject({ code: 'ID_TIMEOUT' })
    await time.passed(10_000)
    await opening
    taken()
    await settled()
    expect(workers.reservedUntilMs(0)).toBe(0)
  })

  test('end a wait in time, or when the signal says so', async () => {
    const ids = await open()
    ids.next()
    offMs = -60_000
    const late = expect(ids.take({ timeoutMs: 50 })).rejects.toMatchObject({
      code: 'ID_TIMEOUT',
      message: expect.stringContaining('the clock is behind'),
    })
    const abort = new AbortController()
    const aborted = expect(ids.take({ signal: abort.signal })).rejects.toThrow('enough')
    abort.abort(new Error('enough'))
    await time.passed(50)
    await Promise.all([late, aborted])
  })

  test('release the unused reservation at close, and generate no id afterwards', async () => {
    const ids = await open()
    ids.next()
    await ids.close()
    expect(workers.reservedUntilMs(0)).toBe(START_MS + 1)
    expect(() => ids.next()).toThrow(expect.objectContaining({ code: 'ID_CLOSED' }))
    expect(time.pending).toBe(0)
  })

  test('are sealed for others, each name with keys of its own', async () => {
    const ids = await open()
    const id = ids.next()
    expect(ids.seal(id)).toMatch(/^0[0-9A-Za-z]{11}$/)
    expect(ids.open(ids.seal(id))).toBe(id)
    const others = new Sealing('user', ID_FORMATS.bigint, ['a secret of 16 bytes or more'])
    expect(others.open(ids.seal(id))).not.toBe(id)
    expect(() => new Sealing('order', ID_FORMATS.bigint).seal(id)).toThrow(/secrets is undefined/)
    expect(() => new Sealing('order', ID_FORMATS.bigint, ['short'])).toThrow(/16 bytes/)
  })
})
