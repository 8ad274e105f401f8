import { describe, expect, it } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { ConnectionHolder, PoolAdmission } from '../../src/sql/internal.ts'

const TIMEOUT_MS = 3_000

const stepOf = (saga) => Object.assign(new ConnectionHolder(saga), { isPartOfParent: true })

function openPools(sizes: number[], isDeclared = true) {
  const time = new VirtualTime()
  const world = { timers: time.timers, clock: { monotonicMs: () => time.nowMs } }
  const pools = sizes.map((size) => new PoolAdmission(world, { size, refusal: () => new Error('refused') }))
  if (isDeclared) for (const pool of pools) pool.declareReserve(0)

  const sleep = (ms: number) => new Promise<void>((resolve) => time.timers.after(ms, resolve))
  const limited = (holder = new ConnectionHolder()) =>
    Object.assign(holder, { timeLimit: { startMs: time.nowMs, timeoutMs: TIMEOUT_MS } })
  const ask = (holder: ConnectionHolder, pool = 0) => {
    const permit = pools[pool].request(holder, 'pool')
    permit.granted?.catch(() => {})
    return permit
  }
  const runUntil = async (atMs: number) => {
    void sleep(atMs - time.nowMs)
    while (time.nowMs < atMs) {
      await new Promise(setImmediate)
      time.runNext()
    }
  }

  /** Runs steps that each hold a connection for a time. Resolves with false at the timeout, which ends them. */
  const saga = async (steps) => {
    const root = limited()
    const permits = []
    const step = async (ms: number, pool = 0) => {
      if (root.hasEnded) return
      const permit = ask(limited(stepOf(root)), pool)
      permits.push(permit)
      await permit.granted
      await sleep(ms)
      permit.release()
    }
    const isDone = await Promise.race([steps(step).then(() => true), sleep(TIMEOUT_MS).then(() => false)])
    root.end()
    for (const permit of permits) permit.cancel(new Error('timed out'))
    for (const permit of permits) permit.release()
    return isDone
  }
  return { time, sleep, limited, ask, runUntil, saga }
}

/** A pool of two, of which one connection is taken for good. */
function openOneFreeConnection() {
  const opened = openPools([2])
  opened.ask(new ConnectionHolder())
  return opened
}

describe('at twice its capacity of 50 a second, a pool completes at least 0.8 of it', () => {
  it.each([
    ['one step', [10], true, (step) => step(200)],
    ['one step, with the default reserve', [12], false, (step) => step(200)],
    ['steps in sequence', [10], true, (step) => step(100).then(() => step(100))],
    ['parallel steps', [10], true, (step) => Promise.all([45, 50, 51, 54].map((ms) => step(ms)))],
    ['a step in a free pool first', [100, 10], true, (step) => step(100).then(() => step(200, 1))],
    ['a step in an overloaded pool first', [8, 10], true, (step) => step(100).then(() => step(200, 1))],
  ])('%s', async (_, sizes, isDeclared, steps) => {
    const { sleep, runUntil, saga } = openPools(sizes, isDeclared)
    let done = 0
    for (let atMs = 0; atMs < 45_000; atMs += 10)
      void sleep(atMs).then(async () => (await saga(steps)) && atMs >= 15_000 && atMs < 40_000 && done++)

    await runUntil(45_000)
    expect(done / 25).toBeGreaterThanOrEqual(40)
  })
})

it('serves all of a fixed number of callers again after a pause, although their waits are long', async () => {
  const { time, sleep, runUntil, saga } = openOneFreeConnection()
  const failedAtMs = []
  const call = async () => {
    if (!(await saga((step) => step(100)))) failedAtMs.push(time.nowMs)
    void call()
  }
  for (let caller = 0; caller < 24; caller++) void sleep(37 * caller).then(call)
  void sleep(5_000).then(() => saga((step) => step(2_000)))
  void sleep(5_500).then(() => saga((step) => step(2_000)))

  await runUntil(90_000)
  expect(failedAtMs.length).toBeGreaterThan(0)
  expect(failedAtMs.at(-1)).toBeLessThan(60_000)
})

it.each([
  ['has just arrived', true, 100],
  ['has waited, while the saga is in time', false, 1_000],
  ['has waited, once the saga is late', true, 2_000],
])('the step of an older saga overtakes a transaction that %s: %s', async (_, overtakes, atMs) => {
  const { ask, limited, runUntil } = openOneFreeConnection()
  const [running, saga] = [ask(limited()), limited()]
  const newer = ask(limited())
  await runUntil(atMs)
  const independent = ask(limited(new ConnectionHolder(saga)))
  const step = ask(limited(stepOf(saga)))

  running.release()
  expect([step, newer, independent].map(({ isGranted }) => isGranted)).toEqual([overtakes, !overtakes, false])
})

it('completes a part of a burst of sagas that is twice as large as their time allows', async () => {
  const { runUntil, saga } = openPools([10])
  const outcomes = Array.from({ length: 300 }, () => saga((step) => step(100).then(() => step(100))))
  await runUntil(2 * TIMEOUT_MS)
  expect((await Promise.all(outcomes)).filter(Boolean).length).toBeGreaterThan(75)
})

it.each([
  ['a transaction', false, ({ limited }) => limited()],
  [
    'the action of an RPC caller',
    false,
    () => Object.assign(new ConnectionHolder(), { callerDeadlineMs: 3_500 }),
  ],
  ['work without a deadline', true, () => new ConnectionHolder()],
  ['a confirm or cancel', true, ({ limited }) => Object.assign(limited(), { keepsTurn: true })],
  [
    'the first call of a transaction of another process',
    false,
    ({ limited }) => limited(new ConnectionHolder(undefined, true)),
  ],
  ['nested work', true, ({ limited, ask }) => limited(new ConnectionHolder(ask(limited(), 1).holder))],
])('after a timeout, %s that has waited long keeps its turn: %s', async (_, keepsTurn, holderOf) => {
  const opened = openPools([2, 1])
  const { ask, limited, runUntil } = opened
  // While this call of another process runs, no further one goes ahead of the queue.
  ask(new ConnectionHolder(undefined, true))
  const [running, timedOut] = [ask(new ConnectionHolder()), ask(limited())]
  await runUntil(500)
  const late = ask(holderOf(opened))
  await runUntil(TIMEOUT_MS)
  const recent = ask(limited())

  timedOut.cancel(new Error('timed out'))
  running.release()
  expect([late.isGranted, recent.isGranted]).toEqual([keepsTurn, !keepsTurn])
})

it('keeps its order after the timeout of work with a much shorter limit', async () => {
  const { ask, limited, runUntil } = openOneFreeConnection()
  const [running, late] = [ask(limited()), ask(limited())]
  const impatient = ask(Object.assign(limited(), { callerDeadlineMs: 200 }))
  await runUntil(200)
  impatient.cancel(new Error('timed out'))

  await runUntil(2_500)
  ask(limited())
  running.release()
  expect(late.isGranted).toBe(true)
})

describe.each([true, false])('a pool of one connection (declared reserve: %s)', (isDeclared) => {
  it('serves overlapping transactions in the order of their requests, also after timeouts', async () => {
    const { sleep, runUntil, saga } = openPools([1], isDeclared)
    const served = []
    const outcomes = Array.from({ length: 100 }, (_, at) =>
      sleep(100 * at).then(() => saga((step) => step(200).then(() => served.push(at)))),
    )

    await runUntil(15_000)
    expect(await Promise.all(outcomes)).toContain(false)
    expect(served).toEqual(served.toSorted((a, b) => a - b))
  })

  it('does not let an older transaction overtake an earlier request', () => {
    const { ask, limited } = openPools([1], isDeclared)
    const [running, older] = [ask(limited()), limited()]
    const requests = [ask(limited()), ask(limited(stepOf(older)))]

    running.release()
    expect(requests.map(({ isGranted }) => isGranted)).toEqual([true, false])
  })
})
