import { describe, expect, it } from 'vitest'
import { below, seededRandom, VirtualTime } from '../../sim/simulator/index.ts'
import { Semaphore } from '../../src/platform/base/index.ts'
import { AttemptTimer } from '../../src/platform/base/internal.ts'
import { ConnectionHolder, PoolAdmission } from '../../src/sql/internal.ts'
import { PoolSizeProbe } from '../../src/sql/pool/pool-size-probe.ts'
import { effort, firstSeed } from '../effort.ts'
import { gate } from '../transaction/manual-timeout.ts'

const NEVER = 600_000

function openPools(...sizes: number[]) {
  const time = new VirtualTime()
  const refusal = (label: string) => new Error(`${label} is exhausted`)
  const world = { timers: time.timers, clock: { monotonicMs: () => time.nowMs } }
  const pools = sizes.map((size) => new PoolAdmission(world, { size, refusal }))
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

  it.each([
    [undefined, '1100'],
    [0, '1111'],
    [1, '1110'],
    [2, '1100'],
    [9, '1000'],
  ])('that is declared as %s does not rise, and is neither given up nor lent', (reserve, expected) => {
    for (const hasNested of [false, true]) {
      const { pools, ask, askLimited, runUntil } = openPools(4)
      if (reserve !== undefined) pools[0].declareReserve(reserve)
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
    const { pools, askFor } = openPools(10, 10)
    pools[0].link(pools[1])
    const [first, second] = pools.map((pool) => askFor(10, pool))
    expect(pools.map((pool) => pool.granted.size)).toEqual([8, 7])
    expect(granted([second[0].nest(pools[0]), first[0].nest(pools[1])])).toBe('11')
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

describe('a deadlock', () => {
  /** Two chains on a pool of four, of which the first has taken the reserve. */
  function fillPool(opened = openPools(4)) {
    const [older, younger] = opened.askFor(2)
    return { ...opened, younger, deepest: older.nest().nest() }
  }

  it('of one chain that needs more than the pool ends at once', async () => {
    await expect(openPools(1).ask().nest().granted).rejects.toThrow('pool is exhausted')
  })

  it.each([
    ['older', ({ deepest, younger }) => ({ ofYounger: younger.nest(), ofOlder: deepest.nest() })],
    ['younger', ({ deepest, younger }) => ({ ofOlder: deepest.nest(), ofYounger: younger.nest() })],
  ])('fails only the youngest chain, if the %s one asks last', async (_, askBoth) => {
    const filled = fillPool()
    const { ofOlder, ofYounger } = askBoth(filled)
    await expect(ofYounger.granted).rejects.toThrow('pool is exhausted')
    filled.younger.release()
    expect(ofOlder.isGranted).toBe(true)
  })

  it('refuses all requests of that chain', () => {
    const { deepest, younger, pools } = fillPool()
    for (let count = 0; count < 3; count++) younger.nest()
    const ofOlder = deepest.nest()
    expect([...pools[0].waiting]).toEqual([ofOlder])
  })

  it('is not assumed while a holder does not wait', () => {
    const { deepest, timeOf, pools } = fillPool()
    expect([timeOf(deepest.nest()), pools[0].waiting.size]).toEqual([NEVER, 1])
  })

  it('ends although another pool of the group makes progress, and spares a chain that holds nothing awaited', async () => {
    const opened = openPools(4, 10)
    const { deepest, younger, ask, pools } = fillPool(opened)
    ask(undefined, pools[1])
    const bystander = ask(undefined, pools[1]).nest(pools[0])
    const [ofOlder, ofYounger] = [deepest.nest(), younger.nest()]

    await expect(ofYounger.granted).rejects.toThrow('pool is exhausted')
    expect([...pools[0].waiting]).toEqual([bystander, ofOlder])
  })

  it('ends after 3 s with a declared reserve of 0, whose holders need not await their nested work', async () => {
    const { pools, askFor, runUntil } = openPools(2)
    pools[0].declareReserve(0)
    const nested = askFor(2).map((root) => root.nest())
    runUntil(2_750)
    expect(pools[0].waiting.size).toBe(2)
    runUntil(3_000)
    expect([...pools[0].waiting]).toEqual([nested[0]])
    await expect(nested[1].granted).rejects.toThrow('pool is exhausted')
  })

  it.each([
    [2_000, true],
    [NEVER, false],
  ])('on a measured pool whose second connection takes %i ms is avoided: %s', async (delayMs, isGranted) => {
    const { time, world } = openPools()
    const refusal = () => new Error('exhausted')
    const pool = new PoolAdmission(world, { size: 1, refusal, onWait: () => probe.measure() })
    const occupy = (work) => new Promise((resolve) => time.timers.after(delayMs, resolve)).then(work)
    const probe = new PoolSizeProbe(pool, occupy, time.timers)
    const holder = new ConnectionHolder()
    probe.connected(pool.request(holder, 'pool'))

    const nested = pool.request(new ConnectionHolder(holder), 'pool')
    nested.granted.catch(() => {})
    for (; pool.waiting.size > 0; await new Promise(setImmediate)) time.runNext()
    expect([nested.isGranted, time.nowMs]).toEqual([isGranted, Math.min(delayMs, 3_000)])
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

it.each([
  ['opposite orders', 0],
  ['one order', NEVER],
])('full pools in %s grant a second pool after %i ms', (orders, ms) => {
  const { pools, askFor, timeOf } = openPools(5, 5)
  pools[0].link(pools[1])
  const [waitsForRow] = askFor(3, pools[0])
  const [holdsRow] = askFor(2, pools[1])
  if (orders === 'opposite orders') waitsForRow.nest(pools[1])
  expect(timeOf(holdsRow.nest(pools[0]))).toBe(ms)
})

it.each([
  ['completes random chains that fit into the reserves without a refusal', true],
  ['ends random chains that do not fit into the reserves', false],
])('%s, without a stall or an excess connection', async (_, fits) => {
  let refusals = 0
  for (let seed = firstSeed; seed < firstSeed + 200 * effort; seed++) {
    const random = seededRandom(seed)
    const { pools, time } = openPools(
      ...Array.from({ length: 1 + below(random, 3) }, () => 1 + below(random, 9)),
    )
    const isDeclared = below(random, 2) === 1
    for (const pool of pools) {
      pool.link(pools[0])
      // Opposite orders count as one more level.
      if (isDeclared) pool.declareReserve(pools.length > 1 ? 3 : 2)
    }
    const paused = []
    const pause = () => new Promise((resume) => paused.push(resume))

    const work = async (parent, used: PoolAdmission[]) => {
      const holder = new ConnectionHolder(parent)
      const fitting = pools.filter(
        (pool) =>
          used.filter((each) => each === pool).length <
          (fits ? Math.min(pool.size, isDeclared || pools.length === 1 ? 3 : 2) : 5),
      )
      const own = []
      while (fitting.length > 0 && below(random, 3) > 0) {
        const [pool] = fitting.splice(below(random, fitting.length), 1)
        own.push(pool.request(holder, 'pool'))
        if (await own.at(-1).granted?.catch(() => ++refusals)) break
        expect(pool.granted.size, `seed ${seed}`).toBeLessThanOrEqual(pool.size)
        await pause()
      }
      const children = !own.at(-1)?.isGranted ? 0 : below(random, 3)
      const chain = [...used, ...own.map(({ pool }) => pool)]
      await Promise.all(Array.from({ length: children }, () => work(holder, chain)))
      holder.end()
      for (const permit of own) permit.release()
    }

    let left = 20
    for (let caller = 0; caller < 20; caller++) void work(undefined, []).then(() => left--)
    // For chains that fit, no timer runs, so only releases can end a wait.
    for (await new Promise(setImmediate); left > 0; await new Promise(setImmediate)) {
      if (paused.length > 0) paused.splice(below(random, paused.length), 1)[0]()
      else if (!fits && time.nowMs < NEVER) time.runNext()
      else break
    }
    expect(left, `seed ${seed}`).toBe(0)
  }
  expect(refusals === 0).toBe(fits)
})
