import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { DatabaseClock } from '../../src/workflow/store/clock.ts'
import { RunStore } from '../../src/workflow/store/run-store.ts'
import {
  codeOf,
  DAY_MS,
  HOUR_MS,
  latch,
  MINUTE_MS,
  memoryDatabase,
  open,
  recordLog,
  recordWarnings,
} from './setup.ts'

/** SQLite keeps its real clock, so no lease expires. */
function useVirtualTimers() {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setImmediate'] })
  const now = vi.spyOn(performance, 'now').mockImplementation(() => vi.getMockedSystemTime().getTime())
  onTestFinished(() => {
    now.mockRestore()
    vi.useRealTimers()
  })
}

/** Like `useVirtualTimers`, and the database's clock follows them. */
function useVirtualTime() {
  useVirtualTimers()
  const { observe } = DatabaseClock.prototype
  const observed = vi.spyOn(DatabaseClock.prototype, 'observe').mockImplementation(function (_, sentMs) {
    return observe.call(this, performance.now(), sentMs)
  })
  onTestFinished(() => observed.mockRestore())
}

const virtualSleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

/** A client of the database whose statements fail while `isDown` is set. */
function linkTo(db) {
  const link = {
    isDown: false,
    prepare(text) {
      if (link.isDown) throw new Error('the database is down')
      return db.prepare(text)
    },
    exec: (text) => db.exec(text),
    get inTransaction() {
      return db.inTransaction
    },
  }
  return link
}

it.each([1_000, 20_000])(
  'with pollMs %i, a live owner keeps its run after an outage, and loses it if it alone is cut off',
  async (pollMs) => {
    useVirtualTime()
    recordWarnings()
    const db = memoryDatabase()
    let executions = 0
    async function instance() {
      const link = linkTo(db)
      const workflows = await openWorkflows(link, { pollMs })
      onTestFinished(() => workflows.close())
      const job = workflows.define('export', () => ++executions === 1 && virtualSleep(HOUR_MS))
      return Object.assign(link, { job })
    }
    const owner = await instance()
    const other = await instance()
    await owner.job.start(1)
    await vi.advanceTimersByTimeAsync(15_000)

    // The other instance, and one that has been restarted, reach the database before the owner does.
    owner.isDown = true
    other.isDown = true
    await vi.advanceTimersByTimeAsync(MINUTE_MS)
    other.isDown = false
    await instance()
    await vi.advanceTimersByTimeAsync(7_000)
    owner.isDown = false
    await vi.advanceTimersByTimeAsync(MINUTE_MS)
    expect(executions).toBe(1)

    owner.isDown = true
    await vi.advanceTimersByTimeAsync(31_000 + 2 * pollMs)
    owner.isDown = false
    await vi.advanceTimersByTimeAsync(5_000)
    expect(executions).toBe(2)
  },
)

it.each([
  ['*/10 * * * *', {}, HOUR_MS],
  ['0 * * * *', {}, HOUR_MS],
  ['0 */4 * * *', {}, 4 * HOUR_MS],
  ['0 * * * *', { timeoutMs: 1.5 * HOUR_MS }, 1.5 * HOUR_MS],
])(
  'a hung tick of %s with %o is ended after %i ms, and the next one that is due runs',
  async (cron, options, limitMs) => {
    useVirtualTime()
    vi.setSystemTime('2090-01-01T03:59:00Z')
    recordWarnings()
    await using workflows = await openWorkflows(memoryDatabase(), { pollMs: MINUTE_MS, leaseMs: HOUR_MS })
    const ticks = []
    const job = ({ signal }, { at }) => ticks.push({ signal, at }) === 1 && latch()
    const report = workflows.schedule('report', cron, job, options)

    await vi.advanceTimersByTimeAsync(MINUTE_MS + limitMs - 1_000)
    expect(ticks.map(({ signal }) => signal.aborted)).toEqual([false])
    await vi.advanceTimersByTimeAsync(5_000)
    expect((await report.status(ticks[0].at.toISOString())).error.code).toBe('WORKFLOW_TIMEOUT')

    await vi.advanceTimersByTimeAsync(HOUR_MS)
    expect(ticks[1].at - ticks[0].at).toBe(Math.ceil(limitMs / HOUR_MS) * HOUR_MS)
  },
)

const ONCE = { timeoutMs: HOUR_MS, retry: { attempts: 1 } }
const aborted = (signal) => new Promise((resolve) => signal.addEventListener('abort', resolve))

/** Starts a run with the default lease of 30 s, whose worker then cannot reach the database. */
async function startCutOff(run) {
  useVirtualTime()
  const warning = recordWarnings()
  const link = linkTo(memoryDatabase())
  const workflows = await openWorkflows(link)
  onTestFinished(() => workflows.close())
  const job = workflows.define('export', run)
  await job.start(1)
  await vi.advanceTimersByTimeAsync(100)
  link.isDown = true

  const reconnect = async () => {
    link.isDown = false
    await vi.advanceTimersByTimeAsync(MINUTE_MS)
    return job.status(1)
  }
  return { reconnect, warning }
}

const PERFORMS = {
  'a plain job': (flow, work) => work(flow),
  'a step': (flow, work) => flow.step('work', work, ONCE),
  'an interruptible step': (flow, work) => flow.step('work', work, { ...ONCE, interruptible: true }),
}

it.each(
  Object.keys(PERFORMS).flatMap((kind) => [
    [kind, 'throws'],
    [kind, 'returns'],
  ]),
)(
  '%s is told to stop before its lease ends, and is repeated without using an attempt if it then %s',
  async (kind, reaction) => {
    const signals = []
    const work = async ({ signal }) => {
      if (signals.push(signal) > 1) return 'whole'
      await aborted(signal)
      return reaction === 'returns' ? 'partial' : Promise.reject(new Error('the request was aborted'))
    }
    const { reconnect, warning } = await startCutOff((flow) => PERFORMS[kind](flow, work))

    await vi.advanceTimersByTimeAsync(26_000)
    expect(signals[0].aborted).toBe(false)
    await vi.advanceTimersByTimeAsync(2_000)
    expect(signals[0].reason.code).toBe('WORKFLOW_INTERRUPTED')
    expect(warning.mock.calls.join()).toContain('could not renew the lease')
    expect(await reconnect()).toMatchObject({ state: 'completed', result: 'whole' })
  },
)

it.each(['a plain job', 'a step'])(
  '%s that has not read its signal keeps its result through an outage',
  async (kind) => {
    const work = vi.fn(() => virtualSleep(50_000).then(() => 'whole'))
    const { reconnect } = await startCutOff((flow) => PERFORMS[kind](flow, work))
    await vi.advanceTimersByTimeAsync(40_000)
    expect([(await reconnect()).result, work.mock.calls.length]).toEqual(['whole', 1])
  },
)

it('an outage that ends within the lease does not abort a step', async () => {
  const work = ({ signal }) => virtualSleep(50_000).then(() => signal.aborted)
  const { reconnect, warning } = await startCutOff((flow) => flow.step('work', work, ONCE))
  await vi.advanceTimersByTimeAsync(22_000)
  expect([(await reconnect()).result, warning.mock.calls.join()]).toEqual([
    false,
    expect.not.stringContaining('lease'),
  ])
})

it.each([
  ['another workflow', 'order', 2_000],
  ['the same workflow', 'import', 11_000],
])('a long run leaves its slot to a run of %s, and repeats no step', async (_, name, withinMs) => {
  useVirtualTime()
  await using workflows = await openWorkflows(memoryDatabase(), { concurrency: 1 })
  let steps = 0
  let executions = 0
  const pages = async (flow, count) => {
    executions++
    for (let page = 0; page < count; page++)
      await flow.step('page', () => virtualSleep(500).then(() => ++steps))
  }
  workflows.define('order', pages)
  await workflows.define('import', pages).start('long', 60)
  await workflows.handle(name).start('short', 0)

  await vi.advanceTimersByTimeAsync(withinMs)
  const { state } = await workflows.handle(name).status('short')
  await vi.advanceTimersByTimeAsync(MINUTE_MS)
  expect([state, steps, executions]).toEqual(['completed', 60, 3])
})

it.each([
  ['alone', 0],
  ['beside another workflow', 20],
])('%s, a run waits behind its own backlog only after ten slow steps', async (_, others) => {
  useVirtualTime()
  await using workflows = await openWorkflows(memoryDatabase(), { concurrency: 1, pollMs: 10_000 })
  let steps = ''
  const render = workflows.define('render', async (flow, count) => {
    for (let page = 0; page < count; page++)
      await flow.step('page', () => virtualSleep(11_000).then(() => (steps += flow.id)))
  })
  const other = workflows.define('other', () => {})
  for (const [id, count] of Object.entries({ a: 2, b: 11, c: 1 })) {
    await render.start(id, count)
    await vi.advanceTimersByTimeAsync(100)
  }
  for (let id = 0; id < others; id++) await other.start(id)

  await vi.advanceTimersByTimeAsync(3 * MINUTE_MS)
  expect(steps).toBe(`aa${'b'.repeat(10)}cb`)
})

it.each([
  [{ drainTimeoutMs: MINUTE_MS }, 'SIGTERM'],
  [{}, { drainTimeoutMs: MINUTE_MS }],
])('with the options %o, close(%o) waits for a long step', async (options, argument) => {
  useVirtualTime()
  const workflows = await openWorkflows(memoryDatabase(), options)
  const order = workflows.define('order', (flow) => flow.step('post', () => virtualSleep(50_000)))
  await order.start(1)
  await vi.advanceTimersByTimeAsync(1_000)
  expect(await codeOf(workflows.close({ drainTimeoutMs: -1 }))).toBe('OPTION_INVALID')

  await Promise.all([workflows.close(argument), vi.advanceTimersByTimeAsync(MINUTE_MS)])
  expect((await order.status(1)).state).toBe('completed')
})

it.each([
  ['a plain job', (_, work) => work()],
  ['a step', (flow, work) => flow.step('work', work, { retry: { attempts: 1 } })],
])('%s that stops at flow.signal is cancelled or handed over, and has not failed', async (_, perform) => {
  const workflows = await open(undefined, { leaseMs: 300 })
  const signals = []
  const job = workflows.define('export', (flow) =>
    perform(flow, () => signals.push(flow.signal) && sleep(HOUR_MS, 0, { signal: flow.signal })),
  )
  for (const id of [1, 2]) {
    await job.start(id)
    await expect.poll(() => signals.length).toBe(id)
  }
  await job.cancel(1)
  expect(await codeOf(job.result(1))).toBe('WORKFLOW_CANCELLED')
  await workflows.close()

  expect(signals.map(({ reason }) => reason.code)).toEqual(['WORKFLOW_CANCELLED', 'WORKFLOW_INTERRUPTED'])
  await expect.poll(async () => (await job.status(2)).state).toBe('queued')
})

it('a short-lived process takes over a lease that expired long ago', async () => {
  useVirtualTime()
  const db = memoryDatabase()
  await using workflows = await openWorkflows(db)
  await workflows.handle('order').start(1)
  db.exec(`update fenbu_workflow set owner = 'dead', due_ms = due_ms - ${11 * MINUTE_MS}`)

  const order = workflows.define('order', () => {})
  await vi.advanceTimersByTimeAsync(500)
  expect((await order.status(1)).state).toBe('completed')
})

it('result after a restart does not get the failure that an earlier poll has read', async () => {
  const workflows = await open()
  let work = (_flow) => Promise.reject(new Error('typo'))
  const order = workflows.define('order', (flow) => work(flow))
  await order.start(1)
  await workflows.advance(0)
  work = (flow) => flow.waitFor('paid')

  const { findFinished } = RunStore.prototype
  let later = Promise.resolve('not called')
  const slow = vi.spyOn(RunStore.prototype, 'findFinished')
  onTestFinished(() => slow.mockRestore())
  slow.mockImplementationOnce(async function (...given) {
    const rows = await findFinished.apply(this, given)
    await order.restart(1)
    later = codeOf(order.result(1))
    return rows
  })
  await codeOf(order.result(1))
  await order.cancel(1)
  expect(await later).toBe('WORKFLOW_CANCELLED')
})

it('a job that ignores flow.signal still fails with an error during the drain', async () => {
  const workflows = await open()
  const begun = latch()
  const ended = latch()
  const job = workflows.define(
    'export',
    () => begun.resolve() ?? ended.then(() => Promise.reject(new Error('full'))),
  )
  await job.start(1)
  await begun
  await Promise.all([workflows.close(), ended.resolve()])
  expect((await job.status(1)).state).toBe('failed')
})

it('a process executes at most concurrency runs at once, and none with 0', async () => {
  const db = memoryDatabase()
  const starter = (await open(db, { concurrency: 0 })).define('order', () => 'starter')
  const ids = [1, 2, 3, 4, 5, 6]
  for (const id of ids.slice(0, 3)) await starter.start(id)

  const released = latch()
  const order = (await open(db, { concurrency: 2 })).define('order', (flow) =>
    flow.step('work', () => released),
  )
  for (const id of ids.slice(3)) await order.start(id)
  const states = async () => (await Promise.all(ids.map(order.status))).map(({ state }) => state).sort()
  await expect.poll(states).toEqual(['queued', 'queued', 'queued', 'queued', 'running', 'running'])

  released.resolve('worker')
  expect(await Promise.all(ids.map((id) => starter.result(id)))).toEqual(Array(6).fill('worker'))
})

it.each([1, 2])(
  'with %i slots, the backlog of one workflow does not hold up another one',
  async (concurrency) => {
    const db = memoryDatabase()
    const starter = await open(db, { concurrency: 0 })
    const mails = [1, 2, 3, 4, 5]
    const mail = starter.define('mail', () => {})
    for (const id of mails) await mail.start(id)

    const workflows = await open(db, { concurrency })
    const begun = []
    const ends = new Map(mails.map((id) => [String(id), latch()]))
    const work = (flow) =>
      flow.step('work', () => {
        begun.push(flow.id)
        return ends.get(flow.id)
      })
    workflows.define('mail', work)
    const order = workflows.define('order', work)
    await expect.poll(() => begun.length).toBe(concurrency)
    await order.start('order')

    ends.get(begun[0]).resolve()
    await expect.poll(() => begun[concurrency]).toBe('order')

    for (const end of ends.values()) end.resolve()
    await Promise.all(mails.map((id) => mail.result(id)))
  },
)

it('a signal on a silent connection delays the next one to its run by only a second', async () => {
  useVirtualTimers()
  await using workflows = await openWorkflows(memoryDatabase())
  const account = workflows.handle('account')
  await account.start(1)
  const read = vi.spyOn(RunStore.prototype, 'read').mockImplementationOnce(latch)
  onTestFinished(() => read.mockRestore())

  const codes = [1, 2].map((key) => codeOf(account.signal(1, 'job', key, { key })))
  await vi.advanceTimersByTimeAsync(1_100)
  expect((await account.status(1)).signals).toMatchObject([{ value: 2 }])
  await vi.advanceTimersByTimeAsync(MINUTE_MS)
  expect(await Promise.all(codes)).toEqual(['WORKFLOW_UNAVAILABLE', 'succeeded'])
})

it('a write keeps its place in a busy pool for almost half of the lease', async () => {
  useVirtualTimers()
  const { replace } = RunStore.prototype
  const signals = []
  const queued = vi.spyOn(RunStore.prototype, 'replace').mockImplementation(async function (write, signal) {
    signals.push(signal)
    await new Promise((resolve) => setTimeout(resolve, 14_000))
    return replace.call(this, write, signal)
  })
  onTestFinished(() => queued.mockRestore())

  await using workflows = await openWorkflows(memoryDatabase())
  const order = workflows.define('order', (flow) => flow.step('work', () => 'done'))
  await order.start(1)
  await vi.advanceTimersByTimeAsync(MINUTE_MS)
  expect((await order.status(1)).result).toBe('done')
  expect(signals.filter(({ aborted }) => aborted)).toEqual([])
})

it('the statements of an idle process do not depend on the waiting runs, and all results share one poll', async () => {
  useVirtualTime()
  const db = memoryDatabase()
  const prepare = vi.spyOn(db, 'prepare')
  await using workflows = await openWorkflows(db)
  const order = workflows.define('order', (flow) => flow.sleep('long', DAY_MS))
  const statementsPerMinute = async () => {
    await vi.advanceTimersByTimeAsync(10_500)
    prepare.mockClear()
    await vi.advanceTimersByTimeAsync(MINUTE_MS)
    return prepare.mock.calls.length
  }

  const idle = await statementsPerMinute()
  expect(idle).toBeCloseTo(65, -1)
  for (let id = 0; id < 100; id++) await order.start(id)
  expect(await statementsPerMinute()).toBeCloseTo(idle, -1)

  const results = Array.from({ length: 100 }, (_, id) => codeOf(order.result(id)))
  expect(await statementsPerMinute()).toBeCloseTo(idle + 60, -1)
  await workflows.close()
  expect(new Set(await Promise.all(results))).toEqual(new Set(['WORKFLOW_CLOSED']))
})

it('close waits for a running step, and releases its run with the result', async () => {
  const db = memoryDatabase()
  const begun = latch()
  const ended = latch()
  const first = await open(db)
  const twoSteps = (work) => async (flow) => [await flow.step('a', work), await flow.step('b', work)]
  const order = first.define(
    'order',
    twoSteps(() => begun.resolve() ?? ended),
  )
  await order.start(1)
  await begun

  const closed = first.close()
  ended.resolve('first')
  await closed
  await order.start(2)
  expect([(await order.status(1)).dueAt < Date.now() + 1_000, (await order.status(2)).operations]).toEqual([
    true,
    [],
  ])

  const successor = (await open(db)).define(
    'order',
    twoSteps(() => 'second'),
  )
  expect(await successor.result(1)).toEqual(['first', 'second'])
})

it('close aborts a step after ten seconds, and leaves it its lease', async () => {
  useVirtualTimers()
  recordWarnings()
  const workflows = await openWorkflows(memoryDatabase(), { leaseMs: HOUR_MS })
  const begun = latch()
  const order = workflows.define('order', (flow) =>
    flow.step('hung', (call) => begun.resolve(call) ?? latch()),
  )
  await order.start(1)
  const { signal } = await begun

  const closed = workflows.close()
  await vi.advanceTimersByTimeAsync(9_900)
  expect(signal.aborted).toBe(false)
  await vi.advanceTimersByTimeAsync(200)
  await closed

  expect(signal.reason.code).toBe('WORKFLOW_INTERRUPTED')
  expect(await order.status(1)).toMatchObject({ state: 'running', operations: [{ failures: 0 }] })
})

it('a long step renews its lease, and is aborted when another worker has its run', async () => {
  const db = memoryDatabase()
  const calls = []
  const workflows = await open(db, { leaseMs: 100, pollMs: 5 })
  const order = workflows.define('order', (flow) => flow.step('long', (call) => calls.push(call) && latch()))
  await order.start(1)
  const { startedAt } = await order.status(1)
  await expect.poll(async () => (await order.status(1)).dueAt - startedAt).toBeGreaterThan(400)

  db.exec(`update fenbu_workflow set owner = 'other', stamp = 'other', due_ms = due_ms + ${HOUR_MS}`)
  await expect.poll(() => calls.map(({ signal }) => signal.reason?.code)).toEqual(['WORKFLOW_INTERRUPTED'])
})

it.each([
  [8, { state: 'completed' }],
  [9, { state: 'stuck', problem: { code: 'WORKFLOW_CRASH_LOOP' } }],
])('a takeover after %i others without progress leaves the run as %o', async (takeovers, expected) => {
  recordWarnings()
  const db = memoryDatabase()
  await (await open(db, { concurrency: 0 })).define('order', () => {}).start(1)
  db.exec(`update fenbu_workflow set owner = 'dead', takeovers = ${takeovers}`)

  const workflows = await open(db)
  const order = workflows.define('order', () => {})
  await workflows.advance(DAY_MS)
  expect(await order.status(1)).toMatchObject(expected)
})

it('an id is free again after retentionMs, and the new run has other step keys', async () => {
  const workflows = await open(undefined, { retentionMs: DAY_MS })
  const keys = new Set()
  const order = workflows.define('order', (flow) =>
    flow.step('a', ({ metadata }) => keys.add(metadata['fenbu-step'])),
  )
  for (const expected of [1, 1, 2]) {
    await order.start(1)
    await workflows.advance(13 * HOUR_MS)
    expect(keys.size).toBe(expected)
  }
})

it('the log has failed attempts, failed and stuck runs, and failed and skipped ticks', async () => {
  const records = recordLog()
  const workflows = await open()
  const failing = (flow) =>
    flow.step('send', () => Promise.reject(new Error('down')), { retry: { attempts: 1 } })
  await workflows.define('failing', failing).start(1)
  await workflows.define('broken', () => null.field).start(1)
  workflows.schedule('report', '* * * * *', (flow) =>
    flow.sleep('work', 1.5 * MINUTE_MS).then(() => failing(flow)),
  )
  await workflows.advance(5 * MINUTE_MS)

  expect([...new Set(records.map(({ event, workflow }) => `${event} ${workflow}`))].sort()).toEqual([
    'schedule.failed report',
    'schedule.skipped report',
    'workflow.attempt.failed failing',
    'workflow.attempt.failed report',
    'workflow.failed failing',
    'workflow.stuck broken',
  ])
})

it("the clock ignores a slow reply, and follows a step of the database's clock in either direction", () => {
  let monotonicMs = 0
  const clock = new DatabaseClock({ monotonicMs: () => monotonicMs })
  const after = (databaseMs, replyMs) => {
    monotonicMs += replyMs
    clock.observe(databaseMs, monotonicMs - replyMs)
    return clock.nowMs()
  }
  expect([after(1_000, 0), after(1_000, 500), after(9_000, 0), after(2_000, 0)]).toEqual([
    1_000, 1_500, 9_000, 2_000,
  ])
})
