import { describe, expect, it, onTestFinished } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import { abortable, BackgroundTask, sleep } from '../../../src/platform/base/index.ts'
import { TaskLog, useLogger } from '../../../src/platform/telemetry/index.ts'

const never = new Promise<void>(() => {})
const down = new Error('down')

/** A task on virtual time. `work` receives the number of the run, from 1. */
function taskOf(work, options = {}, uint32 = () => 0) {
  const time = new VirtualTime()
  const starts: number[] = []
  const reports: string[] = []
  const task = new BackgroundTask(
    { clock: time.clock, timers: time.timers, random: { uint32 } },
    {
      run: async (signal) => work(starts.push(time.nowMs), signal, (ms) => sleep(time.timers, ms)),
      timeoutMs: 1_000,
      backoffMs: 10,
      backoffMsMax: 40,
      reporter: {
        failed: (error, failures) => reports.push(`${time.nowMs}: failure ${failures}: ${error.message}`),
        recovered: () => reports.push(`${time.nowMs}: recovered`),
      },
      ...options,
    },
  )
  const until = async (ms: number) => {
    let isReached = false
    time.after(ms - time.nowMs, () => {
      isReached = true
    })
    await time.run(
      () => new Promise(setImmediate),
      10_000,
      () => isReached,
    )
  }
  return { task, time, starts, reports, until }
}

describe('the schedule', () => {
  it('is empty until the first wake-up, and then counts the interval from the end of a run', async () => {
    const { task, starts, until } = taskOf((_, __, wait) => wait(5), { intervalMs: 100 })
    await until(500)
    task.wake()
    await until(800)
    expect(starts).toEqual([500, 605, 710])
  })

  it('follows the delay that a run returns', async () => {
    const { task, time, starts, until } = taskOf((run) => [0, 30, Infinity][run - 1], { intervalMs: 100 })
    task.wake()
    await until(5_000)
    expect(starts).toEqual([0, 0, 30])
    expect(time.runNext()).toBe(false)
  })

  it('has one more run for all wake-ups during a run', async () => {
    const { task, starts, until } = taskOf((_, __, wait) => wait(50))
    for (let i = 0; i < 3; i++) task.wake()
    await until(500)
    expect(starts).toEqual([0, 50])
  })

  it('does not overlap when a run wakes its own task', async () => {
    const { task, starts, until } = taskOf(async (run, _, wait) => {
      if (run === 1) task.wake()
      await wait(50)
    })
    task.wake()
    await until(500)
    expect(starts).toEqual([0, 50])
  })

  it('keeps gapMs between starts', async () => {
    const { task, starts, until } = taskOf(() => {}, { gapMs: 100 })
    for (const ms of [0, 10, 20, 150, 400]) {
      await until(ms)
      task.wake()
    }
    expect(starts).toEqual([0, 100, 200, 400])
  })

  it('takes the earliest time that schedule asks for, also during a run', async () => {
    const { task, starts, until } = taskOf((_, __, wait) => wait(10), { intervalMs: 500 })
    for (const ms of [300, 100, 200]) task.schedule(ms)
    await until(105)
    task.schedule(20)
    await until(700)
    expect(starts).toEqual([100, 125, 635])
  })
})

describe('a failure', () => {
  const failing = (count) => (run) => (run <= count ? Promise.reject(down) : undefined)

  it('is retried with backoff, and is a problem until a run succeeds', async () => {
    const { task, starts, reports, until } = taskOf(failing(4))
    task.wake()
    await until(100)
    expect(task.problem).toBe(down)
    await until(1_000)
    expect(task.problem).toBeUndefined()
    expect(starts).toEqual([0, 10, 30, 70, 110])
    expect(reports.slice(-2)).toEqual(['70: failure 4: down', '110: recovered'])
  })

  it('has a backoff that jitter shortens by up to half', async () => {
    const { task, starts, until } = taskOf(failing(2), {}, () => 2 ** 31)
    task.wake()
    await until(100)
    expect(starts).toEqual([0, 7.5, 22.5])
  })

  it('starts again at the first backoff after a success', async () => {
    const { task, starts, until } = taskOf((run) => (run === 3 ? 100 : Promise.reject(down)))
    task.wake()
    await until(150)
    expect(starts).toEqual([0, 10, 30, 130, 140])
  })

  it('is retried at once after wake, but not after schedule', async () => {
    const { task, starts, until } = taskOf(failing(1), { backoffMs: 500, backoffMsMax: 500 })
    task.wake()
    task.schedule(1)
    await until(10)
    task.schedule(1)
    await until(20)
    task.wake()
    await until(2_000)
    expect(starts).toEqual([0, 20])
  })

  it('is logged once when it lasts, and so is its end', async () => {
    const logged: unknown[] = []
    const record = (_message, fields) => logged.push(fields)
    onTestFinished(useLogger({ info: record, warn: record, error: record }))
    const work = (run) => (run === 3 || run > 9 ? 0 : Promise.reject(down))
    const { task, until } = taskOf(work, { reporter: new TaskLog('sweep'), gapMs: 10 })
    task.wake()
    await until(500)
    expect(logged).toMatchObject([
      { event: 'task.failed', task: 'sweep', error: { message: 'down' } },
      { event: 'task.recovered', task: 'sweep' },
    ])
  })
})

describe('at its deadline', () => {
  const late = '1000: failure 1: a background run did not end within 1000 ms'

  it('a run is aborted, reported once and retried', async () => {
    const { task, starts, reports, until } = taskOf((run, signal) =>
      run > 1 ? undefined : abortable(never, signal),
    )
    task.wake()
    await until(2_000)
    expect(starts).toEqual([0, 1_010])
    expect(reports).toEqual([late, '1010: recovered'])
  })

  it('a run that ignores its signal is reported, and no other starts before it ends', async () => {
    const { task, starts, reports, until } = taskOf((run, _, wait) => wait(run > 1 ? 0 : 3_000))
    task.wake()
    await until(2_000)
    expect([starts, reports]).toEqual([[0], [late]])
    await until(4_000)
    expect([starts, reports]).toEqual([
      [0, 3_010],
      [late, '3010: recovered'],
    ])
  })
})

describe('stopping', () => {
  it('aborts the run with its reason, reports nothing and leaves no timer', async () => {
    let reason: unknown
    const { task, time, starts, reports } = taskOf((_, signal) =>
      abortable(never, signal).finally(() => {
        reason = signal.reason
      }),
    )
    task.wake()
    task.wake()
    await task.stop('closed')
    task.wake()
    task.schedule(0)
    expect([reason, starts, reports, time.runNext()]).toEqual(['closed', [0], [], false])
  })

  it('waits no longer than the deadline for a run that ignores its signal', async () => {
    const { task, time, until } = taskOf(() => never)
    task.wake()
    const stoppedMs = task.stop().then(() => time.nowMs)
    await until(5_000)
    expect(await stoppedMs).toBe(1_000)
  })

  it('lets the run complete with finish', async () => {
    const { task, time, starts, until } = taskOf((_, signal) => sleep(time.timers, 50, signal), {
      intervalMs: 1,
    })
    task.wake()
    const stoppedMs = task.finish().then(() => time.nowMs)
    await until(500)
    expect([await stoppedMs, starts]).toEqual([50, [0]])
  })
})
