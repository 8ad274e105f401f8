import { describe, expect, it } from 'vitest'
import { below, seededRandom, VirtualTime } from '../../../sim/simulator/index.ts'
import { Semaphore } from '../../../src/platform/base/index.ts'
import { AttemptTimer, ConnectionHolder, PoolAdmission } from '../../../src/platform/base/internal.ts'
import { PoolSizeProbe } from '../../../src/platform/sql/pool/pool-size-probe.ts'
import { effort, firstSeed } from '../../effort.ts'
import { gate } from '../../transaction/manual-timeout.ts'

const NEVER = 600_000

function openPools(...sizes: number[]) {
  const time = new VirtualTime()
  const refusal = (label: string, size: number) => new Error(`${label} of ${size} is exhausted`)
  const world = { timers: time.timers, clock: { monotonicMs: () => time.nowMs } }
  const pools = sizes.map((size) => new PoolAdmission(world, { size, refusal }))
  for (const pool of pools) pool.seesOtherWork = true
  const ask = (holder = new ConnectionHolder(), pool = pools[0]) => {
    const permit = pool.request(holder, 'pool')
    permit.granted?.catch(() => {})
    return Object.assign(permit, { nest: (other = pool) => ask(new ConnectionHolder(holder), other) })
  }
  const askFor = (count: number, pool = pools[0]) => Array.from({ length: count }, () => ask(undefined, pool))
  /** Advances the time until the permit is granted, and returns it. */
  const timeOf = (permit) => {
    while (!permit.isGranted && time.nowMs < NEVER) time.runNext()
    return time.nowMs
  }
  /** Asks for a holder that times out after 30 s. */
  const askLimited = () =>
    ask(Object.assign(new ConnectionHolder(), { timeLimit: { startMs: time.nowMs, timeoutMs: 30_000 } }))
  const runUntil = (atMs: number) => {
    while (time.nowMs < atMs) time.runNext()
  }
  return { world, time, askLimited, runUntil, pools, ask, askFor, timeOf }
}

const granted = (permits) => permits.map(({ isGranted }) => Number(isGranted)).join('')

describe('the reserve', () => {
  it('is kept from new work, and granted to nested work ahead of the queue', () => {
    const roots = openPools(4).askFor(4)
    const nested = [roots[0].nest(), roots[1].nest()]
    expect([granted(roots), granted(nested)]).toEqual(['1100', '10'])
    nested[0].release()
    expect([granted(roots), granted(nested)]).toEqual(['1100', '01'])
  })

  it('is two connections, but leaves one for new work', () => {
    const running = (size) => openPools(size).askFor(20)[0].pool.granted.size
    expect([1, 2, 3, 4, 10].map(running)).toEqual([1, 1, 1, 2, 8])
  })

  it('rises to the deepest nesting, and never falls', () => {
    const { ask, askFor } = openPools(10)
    const chain = [ask()]
    while (chain.length < 4) chain.push(chain.at(-1).nest())
    for (const permit of chain) permit.release()
    for (let count = 0; count < 5_000; count++) ask().release()
    expect(granted(askFor(8))).toBe('11111100')
  })

  it('of a pool without nested work is given up after half a second, until the pool is idle', () => {
    const { askFor, timeOf } = openPools(3)
    const first = askFor(3)
    expect(first.map(timeOf)).toEqual([0, 500, 500])
    for (const permit of first) permit.release()
    expect(granted(askFor(3))).toBe('100')
  })

  it('of an overloaded pool keeps one connection for the first nested work', () => {
    const { askFor, timeOf } = openPools(3)
    const roots = askFor(4)
    expect(roots.map(timeOf)).toEqual([0, 500, NEVER, NEVER])
    expect(roots[0].nest().isGranted).toBe(true)
  })

  it('is not given up while a holder is connecting', () => {
    const { askFor, runUntil, timeOf } = openPools(2)
    const [first, second] = askFor(2)
    first.isConnecting = true
    runUntil(5_000)
    first.isConnecting = false
    expect(timeOf(second)).toBe(5_500)
  })

  it.each([
    ['a step is defined', (pool) => pool.expectNesting()],
    ['the pool was queried directly', (pool) => pool.noteOtherWork()],
    ['direct queries cannot be seen', (pool) => Object.assign(pool, { seesOtherWork: false })],
  ])('keeps one connection after 3 s if no chain has needed a second one, but %s', (_, prepare) => {
    const { pools, ask, askFor, timeOf } = openPools(3)
    ask()
    prepare(pools[0])
    expect(askFor(2).map(timeOf)).toEqual([3_000, NEVER])
  })

  it.each([
    ['nested', 0],
    ['used another pool', 1],
  ])('is kept until a request is about to time out if a chain has %s', (_, index) => {
    const { pools, ask, askLimited, timeOf } = openPools(3, 3)
    ask().nest(pools[index]).release()
    expect([askLimited(), ask()].map(timeOf)).toEqual([20_000, NEVER])
  })

  it('is lent only after a third of the time limit without a release, except that of a loan', () => {
    const { pools, askFor, askLimited, runUntil, timeOf } = openPools(2)
    pools[0].expectNesting()
    const [first] = askFor(2)
    const waiters = [askLimited(), askLimited()]
    runUntil(15_000)
    first.release()
    for (const waiter of waiters) {
      expect(timeOf(waiter)).toBe(25_000)
      waiter.release()
    }
  })

  it.each([
    ['no nested work', [9, 9, 10]],
    ['direct queries', [8, 9, 9]],
    ['nesting', [8, 8, 8]],
  ])('of a pool of 10 with a backlog and %s leaves room for %j after 0.5, 3 and 20 s', (kind, running) => {
    const { time, pools, askLimited } = openPools(10)
    const permits = Array.from({ length: 200 }, askLimited)
    if (kind === 'direct queries') pools[0].noteOtherWork()
    if (kind === 'nesting') permits[0].nest().release()

    const runningAt = (atMs) => {
      for (; time.nowMs < atMs; time.runNext()) permits.shift().release()
      return pools[0].granted.size
    }
    expect([500, 3_000, 20_000].map(runningAt)).toEqual(running)
  })

  it('runs one call of another process ahead of the queue, and no more', () => {
    const { ask, askFor } = openPools(4)
    const roots = askFor(3)
    const calls = [1, 2].map(() => ask(new ConnectionHolder(undefined, true)))
    expect([granted(roots), granted(calls)]).toEqual(['110', '10'])
    roots[0].release()
    roots[1].release()
    expect([granted(roots), granted(calls)]).toEqual(['001', '10'])
  })
})

describe('several pools', () => {
  it('do not limit each other unless they are linked', () => {
    const { pools, askFor } = openPools(1, 1)
    expect(granted(pools.flatMap((pool) => askFor(1, pool)))).toBe('11')
  })

  it('let a chain reach its second pool when new work has filled both', () => {
    const { pools, ask, askFor } = openPools(10, 10)
    ask().nest(pools[1])
    const [first, second] = pools.map((pool) => askFor(10, pool))
    expect(pools.map((pool) => pool.granted.size)).toEqual([8, 8])
    expect(granted([second[0].nest(pools[0]), first[0].nest(pools[1])])).toBe('11')
  })

  it.each([2, 3])('of %i admit work beside a long transaction, and both can reach the other pool', (size) => {
    const { pools, ask, timeOf } = openPools(size, size)
    pools[0].link(pools[1])
    for (const pool of pools) pool.expectNesting()
    const [long, short] = pools.map((pool) => ask(undefined, pool))
    expect(timeOf(short)).toBe(3_000)

    const crossing = [long.nest(pools[1]), short.nest(pools[0])]
    expect(crossing[0].isGranted).toBe(true)
    for (const permit of [crossing[0], long]) permit.release()
    expect(crossing[1].isGranted).toBe(true)
  })

  it('take turns in the order of arrival if they are linked', () => {
    const { pools, ask, askFor } = openPools(1, 1)
    pools[0].link(pools[1])
    const permits = [ask(), ask(undefined, pools[1]), ...askFor(2)]
    expect(granted(permits)).toBe('1000')
    permits[0].release()
    expect(granted(permits)).toBe('0100')
  })
})

describe('a refusal', () => {
  it.each(['ask', 'askLimited'])(
    'ends a chain that needs more than the pool, once its parent has had time to end: %s',
    async (how) => {
      const opened = openPools(1)
      const nested = opened[how]().nest()
      opened.runUntil(19_750)
      expect(opened.pools[0].waiting.size).toBe(1)
      opened.runUntil(20_000)
      await expect(nested.granted).rejects.toThrow('pool of 1 is exhausted')
    },
  )

  it('spares nested work that fits, however long the pool is full', () => {
    const { askFor, timeOf, pools } = openPools(2)
    const roots = askFor(2)
    timeOf(roots[1])
    const nested = roots.map((root) => root.nest())
    expect([timeOf(nested[1]), pools[0].waiting.size]).toEqual([NEVER, 2])
  })
})

it('pauses the time limit of an attempt only while all of its transactions wait for admission', async () => {
  const { world, time } = openPools()
  const pass = (delayMs) => {
    time.timers.after(delayMs, () => {})
    time.runNext()
  }
  const timeouts = []
  const timer = new AttemptTimer(world, 1_000, () => timeouts.push(time.nowMs))
  const admission = gate()

  const endHolder = timer.track({ admitted: undefined, poolWait() {} })
  timer.track({ admitted: admission.opened, poolWait() {} })
  pass(300)
  endHolder()
  pass(5_000)
  admission.open()
  await admission.opened
  time.runNext()
  expect(timeouts).toEqual([6_000])
})

it('measures a hidden size within a few seconds of the end of a long busy start', async () => {
  const time = new VirtualTime()
  const world = { timers: time.timers, clock: { monotonicMs: () => time.nowMs } }
  const pool = new PoolAdmission(world, { size: 1, onWait: () => probe.measure() })
  const connections = new Semaphore(time.timers, 0)
  const occupy = (work) =>
    connections
      .acquire(Infinity)
      .then(work)
      .then(() => connections.release())
  const probe = new PoolSizeProbe(pool, occupy, time.timers)
  for (let count = 0; count < 30; count++) pool.request(new ConnectionHolder(), 'pool')
  const runUntil = async (atMs) => {
    for (; time.nowMs < atMs; time.runNext()) await new Promise(setImmediate)
  }

  await runUntil(300_000)
  expect(pool.size).toBe(1)
  for (let count = 0; count < 10; count++) connections.release()
  await runUntil(304_000)
  expect(pool.size).toBe(10)
})

describe('a declared reserve', () => {
  it.each([
    [0, '1111'],
    [1, '1110'],
    [2, '1100'],
    [9, '1000'],
  ])('of %i does not rise, and is neither given up nor lent', (reserve, expected) => {
    for (const hasNested of [false, true]) {
      const { pools, ask, askLimited, runUntil } = openPools(4)
      pools[0].declareReserve(reserve)
      const chain = [ask()]
      while (hasNested && chain.length < 4) chain.push(chain.at(-1).nest())
      for (const permit of chain) permit.release()

      const roots = Array.from({ length: 5 }, askLimited)
      expect(granted(roots)).toBe(`${expected}0`)
      runUntil(29_000)
      expect(granted(roots)).toBe(`${expected}0`)
    }
  })

  it('of 0 does not tie the pools of a group to each other', () => {
    const { pools, askFor } = openPools(2, 2)
    pools[0].link(pools[1])
    for (const pool of pools) pool.declareReserve(0)
    expect(pools.map((pool) => granted(askFor(3, pool)))).toEqual(['110', '110'])
  })
})

it.each([
  ['opposite orders', undefined, 500],
  ['opposite orders', 2, 0],
  ['one order', undefined, NEVER],
  ['one order', 2, NEVER],
])('with steps, pools in %s and the reserve %s, grants a second pool after %i ms', (orders, reserve, ms) => {
  const { pools, askFor, timeOf } = openPools(5, 5)
  for (const pool of pools) {
    pool.link(pools[0])
    pool.expectNesting()
    if (reserve) pool.declareReserve(reserve)
  }
  const [waitsForRow] = askFor(3, pools[0])
  const [holdsRow] = askFor(2, pools[1])
  if (orders === 'opposite orders') waitsForRow.nest(pools[1])
  expect(timeOf(holdsRow.nest(pools[0]))).toBe(ms)
})

it.each(['default', 'declared'])(
  'completes random chains that fit into %s reserves without a refusal, a stall or an excess connection',
  async (reserves) => {
    for (let seed = firstSeed; seed < firstSeed + 200 * effort; seed++) {
      const random = seededRandom(seed)
      const { pools } = openPools(...Array.from({ length: 1 + below(random, 3) }, () => 1 + below(random, 9)))
      const isDeclared = below(random, 2) === 1
      for (const pool of pools) {
        pool.link(pools[0])
        if (isDeclared) pool.expectNesting()
        // Opposite orders count as one more level.
        if (reserves === 'declared') pool.declareReserve(isDeclared && pools.length > 1 ? 3 : 2)
      }
      // No timer runs, so only releases can end a wait.
      const paused = []
      const pause = () => new Promise((resume) => paused.push(resume))

      const work = async (parent, used: PoolAdmission[]) => {
        const holder = new ConnectionHolder(parent)
        const fitting = pools.filter(
          (pool) =>
            used.filter((each) => each === pool).length <
            Math.min(pool.size, isDeclared || pools.length === 1 ? 3 : 2),
        )
        const own = []
        while (fitting.length > 0 && below(random, 3) > 0) {
          const [pool] = fitting.splice(below(random, fitting.length), 1)
          own.push(pool.request(holder, 'pool'))
          await own.at(-1).granted
          expect(pool.granted.size, `seed ${seed}`).toBeLessThanOrEqual(pool.size)
          await pause()
        }
        const children = own.length === 0 ? 0 : below(random, 3)
        const chain = [...used, ...own.map(({ pool }) => pool)]
        await Promise.all(Array.from({ length: children }, () => work(holder, chain)))
        holder.end()
        for (const permit of own) permit.release()
      }

      let left = 20
      for (let caller = 0; caller < 20; caller++) void work(undefined, []).then(() => left--)
      for (await new Promise(setImmediate); paused.length > 0; await new Promise(setImmediate))
        paused.splice(below(random, paused.length), 1)[0]()
      expect(left, `seed ${seed}`).toBe(0)
    }
  },
)
